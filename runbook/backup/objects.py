"""Open the sources of ``extract`` and ``diff``: a file, a stored snapshot, or the cluster of a plan."""

import contextlib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import IO

from runbook.backup import verify
from runbook.backup.arguments import SnapshotRequest, Tell
from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.hosts.connecting import enter_lab
from runbook.hosts.upload import SourceError
from runbook.plan.file import load as planfile
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs, Target
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.trailer import NotASnapshot
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys
from runbook.snapshots.members.recovery.disks import open_host_disks
from runbook.snapshots.members.recovery.rebuild import open_database
from runbook.snapshots.members.remote_reader import Unreadable
from runbook.snapshots.sources.opening.flaws import Use


@contextlib.contextmanager
def open_index(source: SnapshotRequest, wanted: WantedKeys, keys: Sequence[EncryptionKey]) -> Iterator[Index]:
    """Yield the wanted keys of a source. Copies have no name, and end with the block. Raises RunbookError."""
    with contextlib.ExitStack() as stack:
        with verify.translating_errors_for(source.argument, source.list_command()):
            if is_plan(source.argument):
                file = stack.enter_context(scratch.create_file(0))
                name = _copy_cluster(planfile.load_hosts(Path(source.argument)), file, source.tell)
            else:
                snapshot = stack.enter_context(verify.open_argument(source, Use.READ))
                for warning in snapshot.warnings():
                    source.tell(f"warning: {warning}")
                name = snapshot.name
                file = stack.enter_context(snapshot.path.open("rb"))
        yield build_index(name, file, source, wanted, keys)


def is_plan(argument: str) -> bool:
    """Return True if a source is the path of a plan."""
    return "://" not in argument and argument.endswith((".yaml", ".yml"))


def build_index(
    name: str, file: IO[bytes], source: SnapshotRequest, wanted: WantedKeys, keys: Sequence[EncryptionKey]
) -> Index:
    """Return the wanted keys of a source's open database. Raises RunbookError."""
    with verify.translating_errors_for(source.argument, source.list_command()):
        try:
            index = Index(name, open_database(file), wanted, keys)
        except NotBolt as error:
            raise NotASnapshot(f"{name}: the database {error}") from error
    source.tell(f"{name}: revision {index.revision}")
    return index


def _copy_cluster(plan: Plan, out: IO[bytes], tell: Tell) -> str:
    """Copy the database of the member that is furthest ahead, and return its name for messages."""
    enter_lab(plan)
    failures = []
    with open_host_disks([Target(plan, RunInputs(), node) for node in plan.members]) as disks:
        for disk in sorted(disks, key=lambda disk: (-disk.revision, -disk.applied)):
            try:
                if disk.is_host_silent:
                    raise Unreadable(disk.read_error)
                tell(f"copying the database of {disk.name}")
                out.truncate(out.seek(0))
                disk.copy_database(out)
            except (Unreadable, SourceError, NotBolt) as error:
                subject = "the database " if isinstance(error, NotBolt) else ""
                failures.append(f"{disk.name}: {subject}{error}")
                continue
            if not disk.has_quorum():
                tell(f"warning: {disk.name} did not confirm a quorum, so its database may lack the newest writes")
            return f"member {disk.name}"
    raise Refused("; ".join(failures), reference="member-data-unreadable")
