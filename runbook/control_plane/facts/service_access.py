"""What a service's user may not open, and the commands that give it access. Pure."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.errors import NextStep
from runbook.base.text import list_first_few
from runbook.control_plane.facts import exits
from runbook.control_plane.facts.cause import COMMAND_DETAIL, Need, Problem
from runbook.control_plane.facts.causes.machine import PERMISSION_DENIED
from runbook.control_plane.facts.causes.services import USER_MISSING
from runbook.control_plane.facts.service_view import ServiceView
from runbook.control_plane.supervisors.observation import Access, Denial, MissingPermission, PathPurpose
from runbook.hosts.commands import ssh_command
from runbook.plan.host_paths import is_within
from runbook.plan.services import ETCD

_VERBS = {
    MissingPermission.ENTER: "enter",
    MissingPermission.READ: "read",
    MissingPermission.RUN: "run",
    MissingPermission.WRITE: "write to",
    MissingPermission.CONTENT: "use",
}


def find_problems(view: ServiceView) -> Iterator[Problem]:
    """Yield what keeps the service from starting as it is. A restore creates a lost data directory itself."""
    if not (access := view.service.access):
        return
    if access.unknown_user or access.unknown_group:
        yield _report_unknown_account(view, access)
    denials = [denial for denial in access.denials if denial.lack is not MissingPermission.OWN]
    lost = [denial for denial in denials if _is_lost_data_directory(view, denial)]
    if others := [denial for denial in denials if denial not in lost]:
        yield report_denials(view, access, others)
    elif lost and not view.is_left_alone and _cannot_create(view, lost):
        yield replace(report_denials(view, access, lost), prevents=frozenset())


def _cannot_create(view: ServiceView, lost: Sequence[Denial]) -> bool:
    """Return True if etcd keeps failing for want of these directories. Usually it creates them."""
    if not (failure := exits.find_failure(view.service, view.works)):
        return False
    return failure.cause is PERMISSION_DENIED or any(denial.purpose is PathPurpose.HOME for denial in lost)


def _is_lost_data_directory(view: ServiceView, denial: Denial) -> bool:
    return denial.lack is MissingPermission.EXIST and _is_above_data(view, denial)


def _is_above_data(view: ServiceView, denial: Denial) -> bool:
    is_home = view.service.name == ETCD and denial.purpose is PathPurpose.HOME
    return denial.concerns_data or (is_home and is_within(view.host.place.paths.data_dir, denial.needed))


def _report_unknown_account(view: ServiceView, access: Access) -> Problem:
    if name := access.unknown_user:
        kind = "user"
        words: tuple[str, ...] = ("useradd", "--system", "--no-user-group", "--", name)
    else:
        name = access.unknown_group
        kind = "group"
        words = ("groupadd", "--system", "--", name)
    command = ssh_command(view.host.place, *words)
    evidence = f"{view.service.origin} names the {kind} {name}, which {view.host.name} does not have"
    return _with_command(view, view.report_start_obstacle(USER_MISSING, evidence, f"create it: {command}"), command)


def report_denials(view: ServiceView, access: Access, denials: Sequence[Denial]) -> Problem:
    """Return one problem for these denials, with one command line for all."""
    service = view.service
    denials = _pick_one_per_path(denials)
    obstacles = list_first_few([_describe_denial(denial) for denial in denials], 3)
    evidence = f"{service.name} runs as the user {access.user} on {view.host.name}, but {obstacles}"
    commands: list[tuple[str, ...]] = []
    for denial in denials:
        commands += _commands_to_grant(access, denial)
    advice = (
        "create what is missing"
        if all(denial.lack is MissingPermission.EXIST for denial in denials)
        else "give it access"
    )
    lacks_data = not access.has_log or any(_is_lost_data_directory(view, denial) for denial in denials)
    if lacks_data and not service.running and not view.is_left_alone:
        if service.is_unit:
            advice = f"stop etcd, which would start an empty cluster, and {advice}"
            commands.insert(0, ("systemctl", "stop", service.origin))
        else:
            advice += " just before the restore, because etcd may then start an empty cluster"
    command = " && ".join(ssh_command(view.host.place, *words) for words in _merge_commands(commands))
    return _with_command(view, view.report_start_obstacle(PERMISSION_DENIED, evidence, f"{advice}: {command}"), command)


def _with_command(view: ServiceView, problem: Problem, command: str) -> Problem:
    need = Need.START_ETCD if view.service.name == ETCD else Need.START_API  # a run waits for the controllers too
    return replace(problem, prevents=frozenset({need}), steps=(NextStep(command),), details={COMMAND_DETAIL: command})


def _pick_one_per_path(denials: Sequence[Denial]) -> list[Denial]:
    """Return one denial for each path. etcd's directories come first, because their remedy covers most."""
    by_path: dict[str, Denial] = {}
    for denial in sorted(denials, key=lambda denial: not denial.concerns_data):
        by_path.setdefault(denial.path, denial)
    return sorted(by_path.values(), key=lambda denial: denial.path)


def _describe_denial(denial: Denial) -> str:
    if denial.lack is MissingPermission.EXIST:
        return f"{denial.path} is missing"
    if denial.lack is MissingPermission.CREATE:
        return f"cannot create {denial.path}"
    if denial.lack is MissingPermission.OWN:
        return f"the restored data would belong to the user {denial.uid}, as {denial.path} does"
    return f"cannot {_VERBS[denial.lack]} {denial.path} (owner {denial.uid}:{denial.gid}, mode {denial.mode})"


def _commands_to_grant(access: Access, denial: Denial) -> Iterator[tuple[str, ...]]:
    """Yield commands that end with their path. They let nobody else read a file, and take none from another service."""
    owner_options = ("-o", str(access.uid), "-g", str(access.gid))
    owner_mode = denial.mode.zfill(3)[-3]
    group_mode = denial.mode.zfill(3)[-2]
    if denial.lack is MissingPermission.EXIST:
        yield "install", "-d", "-m", "700", *owner_options, denial.path
    elif denial.lack is MissingPermission.CREATE:
        yield "install", "-m", "600", *owner_options, "/dev/null", denial.path
    elif denial.concerns_data:
        yield from _commands_to_grant_data(access, denial)
    elif denial.lack is MissingPermission.RUN:
        yield "chmod", "a+rx", denial.path
    else:
        right = {MissingPermission.ENTER: "x", MissingPermission.READ: "r", MissingPermission.WRITE: "w"}.get(
            denial.lack, "r"
        )
        if denial.uid == access.uid:
            yield "chmod", f"u+{right}", denial.path
        elif denial.lack is MissingPermission.ENTER and group_mode != "0":
            yield "chmod", "a+x", denial.path
        elif denial.lack is not MissingPermission.ENTER and denial.uid == 0:
            yield "chown", str(access.uid), denial.path
            if owner_mode not in "67":
                yield "chmod", f"u+{right}", denial.path
        else:
            yield "chgrp", str(access.gid), denial.path
            yield "chmod", f"g+{right}", denial.path


def _commands_to_grant_data(access: Access, denial: Denial) -> Iterator[tuple[str, ...]]:
    """Yield the chown and chmod commands that give the service access to its directory.

    A data directory such as /data may hold the files of other programs, which must keep their owners.
    """
    directory = denial.needed
    recursive: tuple[str, ...] = ("-R",)
    if denial.purpose is PathPurpose.DATA and ETCD not in directory:
        if "/member/" in f"{denial.path}/":
            directory += "/member"
        else:
            recursive = ()
    if not is_within(denial.path, directory):
        directory += "/"  # so that chown follows the link
    yield "chown", *recursive, f"{access.uid}:{access.gid}", directory
    if denial.uid == access.uid or denial.mode.zfill(3)[-3] not in "67":
        yield "chmod", *recursive, "u+rwX", directory


def _merge_commands(commands: Sequence[tuple[str, ...]]) -> list[tuple[str, ...]]:
    """Join the commands that differ only in their path."""
    paths: dict[tuple[str, ...], list[str]] = {}
    for command in dict.fromkeys(commands):
        if "/dev/null" in command:  # it takes only one target
            paths[command] = []
        else:
            paths.setdefault(command[:-1], []).append(command[-1])
    return [(*words, *targets) for words, targets in paths.items()]
