"""The shell scripts of a restore's steps, whichever package has them."""

from pathlib import Path
from types import ModuleType

from runbook.control_plane.supervisors.static_pods import scripts as pod_scripts
from runbook.restore import custom_steps
from runbook.restore import scripts as etcd_scripts

HOMES: dict[str, ModuleType] = {
    name: module
    for module in (etcd_scripts, pod_scripts)
    for name in sorted({*vars(module), *(file.stem.upper() for file in Path(module.__path__[0]).glob("*.sh"))})
    if name.isupper() and isinstance(getattr(module, name), str)
} | dict.fromkeys(("OWN_RUN", "OWN_UNDO"), custom_steps)


def all_scripts() -> dict[str, str]:
    """Return the scripts by name, as they are now: a test may have replaced one."""
    return {name: getattr(module, name) for name, module in HOMES.items()}
