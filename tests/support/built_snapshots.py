"""Build a snapshot from members' disks."""

from runbook.snapshots.etcd_files.format import content
from tests.support.members import Member

ALL = {"/early", "/late"}


def read_built_keys(members: list[Member]) -> set[str]:
    return set(content.read(members[0].box.directory / "built.db", [*ALL, "/doubt"]).present)
