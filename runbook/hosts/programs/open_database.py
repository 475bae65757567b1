"""A database that exists only in a running etcd.

Every command that stops etcd passes :func:`saving_first`. Backups, repairs and rollbacks pass
:func:`asking_for_snapshot` before they wait for a snapshot.
"""

from dataclasses import replace

from runbook.base.shell import HIDDEN_DIRECTORIES, Script, load
from runbook.hosts.programs.commands import guarded
from runbook.hosts.programs.data_location import OPEN_DATABASES
from runbook.hosts.programs.ports import client_port, peer_port
from runbook.plan import data_directories
from runbook.plan.hidden_directories import open_database_prefix
from runbook.plan.ignoring import ignores_any
from runbook.plan.known_answers import ANY_EXIT_CODE
from runbook.plan.step import Command, Target

CHECK = "open-database"
"""The check that `--ignore-check` names to stop etcd although its database cannot be saved."""
SAVE = Script("open_database.SAVE", OPEN_DATABASES + HIDDEN_DIRECTORIES + load(__file__, "save_open_database"))
IF_IT_CAN_SEND = Script("open_database.IF_IT_CAN_SEND", OPEN_DATABASES + load(__file__, "if_it_can_send"))
CANNOT_SEND = 66
"""The exit code of that script if etcd's database file is deleted."""
WHY_NO_SNAPSHOT = "etcd can send no snapshot, because its database file was deleted or replaced while it was running"


def saving_first(target: Target, stop: Command) -> Command:
    """Return the command that stops etcd, behind the script that saves a database which would end with the process."""
    data_dir = data_directories.data_dir_before_swap(target)
    words = (
        data_dir,
        data_directories.data_dir_after_swap(target),
        target.node.paths.wal_dir or f"{data_dir}/member/wal",
        f"{data_directories.hidden_dirs_parent(target)}/{open_database_prefix(target.inputs.run)}",
        str(peer_port(target)),
        "optional" if is_saving_optional(target) else "",
    )
    return guarded(replace(stop, timeout=max(stop.timeout, target.plan.timeouts.restore)), SAVE, *words)


def is_saving_optional(target: Target) -> bool:
    """Return True if etcd is stopped although its database cannot be saved."""
    return ignores_any(target.plan, target.inputs, CHECK)


def asking_for_snapshot(target: Target, snapshot: Command, way_out: str) -> Command:
    """Return the command that takes a snapshot, so that it fails at once if etcd could never send one."""
    return guarded(snapshot, IF_IT_CAN_SEND, str(client_port(target)), f"{WHY_NO_SNAPSHOT}; {way_out}")


def can_send_question(target: Target) -> Command:
    """Return the read-only question that ends with :data:`CANNOT_SEND` if etcd could never send a snapshot."""
    return asking_for_snapshot(
        target, Command(("true",), 30, changes=False, answers=ANY_EXIT_CODE), "ask another member"
    )


def advise_on_deleted_database(target: Target) -> str:
    """Return what to do about a member that can send no snapshot."""
    return (
        f"do not stop or restart etcd on {target.name}: `runbook triage` shows how to save that database; if the "
        f"other members have a quorum, a repair with `replace: {target.name}` gives this member a new one"
    )
