"""Ask a host whether a service's user can use what the service opens at its start."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from urllib.parse import unquote

from runbook.base.shell import load
from runbook.base.text import printable
from runbook.base.untrusted import parse_digits
from runbook.control_plane.supervisors.observation import Access, Denial, MissingPermission, PathPurpose
from runbook.control_plane.supervisors.observing import needed_files
from runbook.hosts.commands import read_only_script
from runbook.hosts.programs.host_config import Account, MemberConfig, ServiceConfig, is_true
from runbook.plan.host_paths import is_within
from runbook.plan.step import Command, Result

ACCESS_SCRIPT = load(__file__, "access", "observe.ACCESS")
PREVIEW_QUESTION = read_only_script(ACCESS_SCRIPT, "$USER", "$FILES")
"""For a preview, which does not know the services' settings."""
_STREAMS = ("default", "stdout", "stderr", "systemd/journal", "-")
"""The values of ``--log-outputs`` and ``--audit-log-path`` that are no files."""
_FILE_URL = re.compile(r"(?i:file):(?://(?:localhost)?)?(?P<path>/.*)")
"""etcd's logger also takes a file as a URL."""


@dataclass(frozen=True)
class _OpenedPath:
    purpose: PathPurpose
    path: str


def _paths_to_test(config: ServiceConfig) -> list[_OpenedPath]:
    return [opened for opened in _opened_paths(config) if opened.path.startswith("/") and opened.path.isprintable()]


def _opened_paths(config: ServiceConfig) -> Iterator[_OpenedPath]:
    """Yield the paths that the service must be able to open, each with its purpose.

    Even a service that runs as root needs its working directory, and the directory of its log files, which etcd does
    not create.
    """
    yield _OpenedPath(PathPurpose.HOME, config.working_dir)
    if not is_true(config.flag("enable-log-rotation", "false")):
        yield from _output_paths(config, "log-outputs")
    if not config.account.is_limited:
        return
    yield from _output_paths(config, "audit-log-path")
    yield _OpenedPath(PathPurpose.PROGRAM, config.program)
    for file in needed_files(config):
        if file.is_mounted:
            yield _OpenedPath(PathPurpose.INPUT, file.path)
    if isinstance(config, MemberConfig):
        yield _OpenedPath(PathPurpose.DATA, config.data_dir or "")
        yield _OpenedPath(PathPurpose.WAL, config.wal_dir or "")


def _output_paths(config: ServiceConfig, flag: str) -> Iterator[_OpenedPath]:
    for output in config.urls(flag):
        url = _FILE_URL.fullmatch(output)
        path = unquote(url["path"]) if url else output
        if path not in _STREAMS and not path.startswith("/dev/") and not config.settings[flag].unresolved:
            yield _OpenedPath(PathPurpose.OUTPUT, config.on_host(path) or "")


def _volume_root(config: ServiceConfig, path: str) -> str:
    """Return the directory from which the service reaches a path: its volume, or the root."""
    volumes = [source for _, source in config.mounts if is_within(path, source)]
    return max(volumes, key=len, default="/")


def access_question(config: ServiceConfig | None) -> Command | None:
    """Return the read-only question; None if nothing can be in the service's way."""
    if not config or not config.runs_program_directly:
        return None
    opened_paths = _paths_to_test(config)
    if not opened_paths:
        return None
    account = config.account
    words = [account.user, account.group, " ".join(account.further_groups)]
    words.append("login" if config.unit else "")
    words.append("limited" if account.is_limited else "")
    for opened in opened_paths:
        words += [opened.purpose.value, _volume_root(config, opened.path), opened.path]
    return read_only_script(ACCESS_SCRIPT, *words)


def parse_access(config: ServiceConfig | None, answer: Result | None) -> Access | None:
    """Parse the answer to :func:`access_question`, if that was asked."""
    if config is None or answer is None:
        return None
    access = Access(printable(config.account.user), owner=printable(config.account.owner))
    if not answer.ok:
        return replace(access, untested=printable(replace(answer, out="").tail(1)) or "the answer is incomplete")
    opened_paths = {str(number): opened for number, opened in enumerate(_paths_to_test(config))}
    denials = []
    for line in answer.out.splitlines():
        match [printable(word) for word in line.split("\t")]:
            case ["untested"]:
                access = replace(access, untested="neither setpriv nor chroot can take on that user's rights")
            case ["no-user", name]:
                access = replace(access, unknown_user=name)
            case ["no-group", name]:
                access = replace(access, unknown_group=name)
            case ["no-log"]:
                access = replace(access, has_log=False)
            case ["ids", uid, gid]:
                access = replace(access, uid=parse_digits(uid) or 0, gid=parse_digits(gid) or 0)
            case ["denied", number, lack, uid, gid, mode, path] if number in opened_paths and lack in tuple(
                MissingPermission
            ):
                opened = opened_paths[number]
                denials.append(
                    Denial(
                        opened.purpose,
                        opened.path,
                        MissingPermission(lack),
                        path,
                        parse_digits(uid) or 0,
                        parse_digits(gid) or 0,
                        mode,
                    )
                )
    return replace(access, denials=_lasting_denials(list(dict.fromkeys(denials)), config.account, access.uid))


def _lasting_denials(denials: list[Denial], account: Account, uid: int) -> tuple[Denial, ...]:
    """Return the denials that remain after a start, without those that the supervisor corrects at each start."""
    corrected = list(account.chowned_paths)
    for denial in denials:
        for directory in account.managed:
            is_foreign = denial.path == directory and denial.uid != uid
            is_missing = denial.lack is MissingPermission.EXIST and denial.path == directory
            if is_foreign or is_missing:
                corrected.append(directory)
    lasting = []
    for denial in denials:
        is_created = (
            denial.lack is MissingPermission.EXIST
            and not account.is_limited
            and denial.path in account.created_directories
        )
        if not is_created and not any(is_within(denial.path, directory) for directory in corrected):
            lasting.append(denial)
    return tuple(lasting)
