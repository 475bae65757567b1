"""Shell functions that parse YAML on the host: for files with keys, and for scripts that need the value at once."""

from runbook.base.shell import load

IN_YAML_SCRIPT = load(__file__, "in_yaml")
KEY_NAMES = IN_YAML_SCRIPT + load(__file__, "key_names")
