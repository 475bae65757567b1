"""A lab with all its operations: start it, inspect it, fill it, save snapshots of it."""

import itertools
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Self

from runbook.lab import fill as content
from runbook.lab import health, toolchain
from runbook.lab.build import bridge_commands, require_valid_parameters, settle, start_holder, write_lab_files
from runbook.lab.errors import LabError, LabUsageError, MissingProgram
from runbook.lab.handle import LabHandle
from runbook.lab.layout import host_counts, make_hosts
from runbook.lab.privileges import require_root_on_linux


class Lab(LabHandle):
    """One lab, by name; the constructor changes nothing."""

    @classmethod
    def up(
        cls,
        name: str | None = None,
        *,
        nodes: int = 3,
        workers: int = 0,
        api_hosts: int = 0,
        units: str = "",
        wal_dir: str = "",
        user: str = "ops",
        disk: str = "6g",
        wait: float = 60.0,
        etcd: str = "",
        names: Sequence[str] = (),
        shared: Mapping[str, str] | None = None,
        layers: Sequence[str] = (),
        ipv6: bool = False,
    ) -> Self:
        """Build and boot a lab, and wait until it is healthy (at most `wait` seconds; 0: do not wait).

        `wal_dir` gives etcd a separate WAL directory, with its parent as the volume; `disk` limits each host's disk
        (memory, allocated as it fills); `etcd` is "3.6", "3.7" or a directory of programs. Raises LabUsageError if a
        lab of that name is up; LabError if it does not boot (then nothing is left) or does not become healthy (then it
        stays). With `api_hosts`, the API servers have that many hosts of their own, and etcd is external. With
        `units`, systemd runs "etcd", or "all" of the control plane. With `ipv6`, only the loopback has IPv4.

        `names` are valid host names for all hosts, workers last. `shared` maps a path below `layout.SHARED` to a
        directory of this machine, which every host can read there. `layers` are directories with other programs
        in `usr`, which the hosts take in turn; "" for none.
        """
        lab = cls(name)
        require_valid_parameters(nodes, workers, wal_dir, user, disk, api_hosts)
        hosts = make_hosts(nodes, workers, names, api_hosts, ipv6=ipv6)
        require_root_on_linux()  # before anything is downloaded or built
        try:
            tools = toolchain.ensure(etcd)
        except MissingProgram as missing:
            raise LabError(str(missing)) from missing
        with lab.locked() as lock:
            if lab.is_up:
                raise LabUsageError(
                    f"lab {lab.name} is already running; to remove it: `runbook lab --name {lab.name} down`"
                )
            lab.remove()  # leftovers of a killed one
            try:
                lab.dir.mkdir(mode=0o700)
                for folder in (lab.dir / "hosts", lab.layout.pki):
                    folder.mkdir()
                start_holder(lab, lock, disk, hosts)
                spec: dict[str, object] = {
                    "name": lab.name,
                    **host_counts(hosts),
                    "names": [host.name for host in hosts if host.port],
                    "wal_dir": wal_dir,
                    "units": units,
                    "ipv6": ipv6,
                    "user": user,
                    "layers": dict(zip((host.name for host in hosts), itertools.cycle(layers))),
                    "disk": disk,
                    "etcd": tools.etcd_version(),
                }
                spec |= {"ip_program": str(tools.programs["ip"]), "extra_env": tools.extra_env()}
                spec |= {"etcdctl": str(tools.programs["etcdctl"])}
                write_lab_files(lab, tools, hosts, spec, shared or {})
                lab._net(bridge_commands(ipv6=ipv6))
                lab.boot_all(hosts)
            except BaseException:
                lab.remove()
                raise
            if wait:
                settle(lab, wait)
        return lab

    def wait_healthy(self, timeout: float = 60.0) -> None:
        """Wait until every node's API server is ready and every node is Ready; raises LabError that names the rest."""
        health.wait_healthy(self, timeout)

    def status(self) -> dict[str, Any]:
        """Return the present state of each host; `up` is False if the lab does not exist."""
        return health.status(self)

    def fill(self, *, objects: int = 200, mb: int = 0) -> dict[str, int]:
        """Write Kubernetes-like objects, and random bytes as ballast until the database has about `mb` MiB."""
        return content.fill(self, objects=objects, mb=mb)

    def snapshot(self, path: str | os.PathLike[str], host: str | None = None) -> Path:
        """Save a snapshot, through a member, to a file of mode 0600 on this machine."""
        return content.snapshot(self, Path(path), host)
