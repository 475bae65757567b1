"""The shell scripts for static pods. They follow the rules in ``runbook.restore.scripts``."""

from runbook.base.shell import Script, load, load_folder
from runbook.control_plane.supervisors.static_pods import crictl_timeout
from runbook.hosts.programs import host_yaml, tools

_prelude = crictl_timeout.SET_CRICTL_TIMEOUT

KEEP_SERVER = Script("KEEP_SERVER", _prelude + "set -u" + tools.FIND + load(__file__, "KEEP_SERVER"))
UNCONTAINED = Script("UNCONTAINED", _prelude + "set -u" + host_yaml.IN_YAML_SCRIPT + load(__file__, "UNCONTAINED"))
__getattr__ = load_folder(__file__, functions=_prelude)
