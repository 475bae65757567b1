"""The etcd programs of a drill, some behind a script."""

from runbook.drill import programs
from tests.support.drills import Drills


def tools(drills: Drills, **scripts: str) -> dict[str, str]:
    """The real programs, some behind a shell script that finds the real one in $real."""
    folder, real = drills.home / "tools", programs.find_etcd(None, "3.5").path.parent
    folder.mkdir()
    for name in ("etcd", "etcdctl", "etcdutl"):
        (folder / name).write_text(f'#!/bin/sh\nreal={real / name}\n{scripts.get(name, "")}\nexec "$real" "$@"\n')
        (folder / name).chmod(0o755)
    return {"etcd": str(folder)}
