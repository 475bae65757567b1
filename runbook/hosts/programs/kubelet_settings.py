"""How a host's kubelet is set up: the one reading for the first look at a host, and for the survey."""

from runbook.base.shell import Script, load

_READ = load(__file__, "kubelet_settings")


def with_kubelet_functions(script: Script) -> Script:
    """Return a script that may call the functions of ``kubelet_settings.sh``."""
    return Script(script.name, _READ + script)
