"""Ask a host about the file systems that the control plane, or a run, writes to."""

import posixpath
from collections.abc import Iterator, Sequence

from runbook.base.shell import Script, load
from runbook.base.text import printable
from runbook.base.untrusted import ParseError, parse_digits
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, Visit
from runbook.control_plane.facts.error_quotes import error_of
from runbook.control_plane.facts.records.machine import DatabaseFile, DirectoryUse, Disks, FileSystem
from runbook.hosts.commands import has_pods, is_member, is_node, read_only_script
from runbook.hosts.programs.tools import STORE_OF
from runbook.plan.plan import Paths
from runbook.plan.step import Command, Result, Target

READ_DISKS_SCRIPT = Script("survey.DISKS", STORE_OF + load(__file__, "disks"))
DATABASES_SCRIPT = load(__file__, "databases", "survey.DATABASES")
_POD_DIRECTORIES = ("/var/lib/kubelet", "/var/lib/containerd", "/var/log/pods")
Places = Sequence[tuple[DirectoryUse, str]]


def question(places: Places) -> Command:
    """Return the question for the file systems of these directories."""
    return read_only_script(READ_DISKS_SCRIPT, *(word for use, directory in places for word in (use.value, directory)))


def parse_answer(places: Places, result: Result) -> tuple[FileSystem, ...]:
    """Parse the answer to :func:`question`. Raises ParseError."""
    lines = [[printable(word) for word in line.split("\t")] for line in result.out.splitlines()]
    if [len(words) for words in lines] != [11] * len(places):
        raise ParseError(result.tail(1) or error_of(result) or "no output")
    disks = []
    for (use, directory), columns in zip(places, lines, strict=True):
        *figures, mode, error, mount, device, other_directory = columns
        number, block, blocks, free, inodes, free_inodes = (parse_digits(figure, 20) or 0 for figure in figures)
        if not (block or error):
            raise ParseError(f"cannot read the free space of {directory}")
        disks.append(
            FileSystem(
                use,
                other_directory or directory,
                mount,
                size=block * blocks,
                free=block * free,
                inodes=inodes,
                free_inodes=free_inodes,
                read_only=mode == "ro",
                error=error,
                device=posixpath.basename(device.partition("[")[0]) if device.startswith("/dev/") else "",
                number=number,
            )
        )
    return tuple(disks)


def _list_directories(target: Target) -> Iterator[tuple[DirectoryUse, str]]:
    paths = target.host.paths
    if is_member(target):
        yield DirectoryUse.DATA, paths.data_dir
        if paths.wal_dir:
            yield DirectoryUse.WAL, paths.wal_dir
    if has_pods(target) or not is_node(target):
        yield from ((DirectoryUse.PODS, directory) for directory in _POD_DIRECTORIES)
    if has_pods(target):
        yield DirectoryUse.CONFIG, paths.manifests
    if is_node(target):
        yield DirectoryUse.WORKSPACE, paths.workspace


def _data_directories(visit: Visit) -> list[str]:
    """Return etcd's, and where it may have been: the path in its container, the other members', and the default."""
    target = visit.target
    member = visit.config.member
    others = (member.flag("data-dir") if member else "", *(node.paths.data_dir for node in target.plan.members))
    paths = dict.fromkeys((target.node.paths.data_dir, *others, Paths().data_dir))
    return [path for path in paths if path.startswith("/") and path.isprintable()]


def _collect(visit: Visit) -> Collecting[Disks]:
    places = list(_list_directories(visit.target))
    directories = _data_directories(visit) if is_member(visit.target) else []
    answers = yield {"disks": question(places), "databases": read_only_script(DATABASES_SCRIPT, *directories)}
    if not answers["databases"].ok:
        raise ParseError(answers["databases"].tail(1) or error_of(answers["databases"]))
    files: dict[str, DatabaseFile] = {}
    for directory, line in zip(directories, answers["databases"].out.splitlines(), strict=False):
        match line.split():
            case [inode, size, ago] if parse_digits(size):
                files.setdefault(inode, DatabaseFile(directory, int(size), parse_digits(ago) or 0))
    current = next((database for database in files.values() if database.directory == directories[0]), None)
    former = next((database for database in files.values() if database is not current), None)
    return Disks(parse_answer(places, answers["disks"]), current, former)


DISKS = Collector("disks", "the disks", Cost.LOCAL, _collect)
