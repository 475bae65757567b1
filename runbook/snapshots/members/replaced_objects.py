"""Read a few objects from the data that a restore is about to replace: from a running member, or else from a disk.

The same objects can be read from the old data that earlier runs have set aside.
"""

import base64
import bisect
import contextlib
import posixpath
from collections import defaultdict
from collections.abc import Callable, Generator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from runbook.base import scratch, untrusted
from runbook.base.debug_log import logger
from runbook.base.errors import Refused
from runbook.hosts.commands import read_only_command
from runbook.hosts.programs import etcd
from runbook.hosts.programs.clients import etcdctl
from runbook.hosts.programs.member_questions import status_question
from runbook.hosts.upload import SourceError
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.step import Command, Target
from runbook.plan.transport import Hosts
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys
from runbook.snapshots.members.recovery.disks import Disk, HostDisk, in_parallel, open_host_disks
from runbook.snapshots.members.recovery.rebuild import open_database, refusing_damage
from runbook.snapshots.members.remote_reader import Unreadable

PAGE_SIZE = 200
"""Objects in one answer of a running member."""
PAGE_SECONDS = 30.0
_NOT_READ = (Refused, Unreadable, SourceError, OSError)

Values = dict[bytes, bytes]
Versions = dict[bytes, tuple[int, bytes]]
"""By key, the revision of the last change, and the value."""
KeysByPrefix = Mapping[bytes, Sequence[bytes]]
"""The wanted keys in order, by the prefix of their kind."""


@dataclass(frozen=True)
class ReplacedObjects:
    """The stored values of those wanted keys that ``member`` has."""

    member: str
    values: Mapping[bytes, bytes] = field(repr=False)


def read_replaced_objects(
    members: Sequence[Target], hosts: Hosts, wanted: KeysByPrefix, is_same_cluster: Callable[[Values], bool]
) -> ReplacedObjects | None:
    """Return the values from the member with the newest readable data of the snapshot's cluster; None without one."""
    with contextlib.closing(_list_readers(members, hosts)) as readers:
        for name, read in readers:
            try:
                values = read(wanted)
            except _NOT_READ as error:
                logger().debug("the objects that a restore replaces cannot be read", host=name, why=str(error))
                continue
            if is_same_cluster(values):
                return ReplacedObjects(name, values)
    return None


def old_data_question(target: Target) -> Command:
    """Return the question for the directories that runs have set aside on a host."""
    data_dir = target.node.paths.data_dir
    places = (f"{data_dir}/", f"{posixpath.dirname(data_dir)}/")
    return read_only_command(
        "find", *places, "-maxdepth", "1", "-type", "d", "-name", HiddenDirectory.OLD.name_for("*")
    )


def read_earlier_objects(members: Sequence[Target], hosts: Hosts, wanted: KeysByPrefix) -> list[Versions]:
    """Return the wanted objects in each set of old data that the hosts still have and can read, the newest first."""
    answers = hosts.ask({target.name: [old_data_question(target)] for target in members})
    paths_by_name: dict[str, dict[str, str]] = defaultdict(dict)
    for host, (answer,) in answers.items():
        for path in answer.out.splitlines():  # `find` fails if the data directory is gone, but lists the other place
            paths_by_name[posixpath.basename(path)][host] = path
    if members and members[0].inputs.generation.is_rollback:  # that one is the very data that returns
        paths_by_name.pop(HiddenDirectory.OLD.name_for(members[0].previous_data_tag), None)
    found = [_read_old_data(members, paths, wanted) for paths in paths_by_name.values()]
    return [versions for _, versions in sorted(found, key=lambda entry: entry[0], reverse=True) if versions]


def _read_old_data(members: Sequence[Target], paths: Mapping[str, str], wanted: KeysByPrefix) -> tuple[int, Versions]:
    """Return the revision and the objects of the newest readable one of these directories, which are by host."""
    with contextlib.ExitStack() as stack:
        disks = [
            stack.enter_context(contextlib.closing(HostDisk(target, member_dir=f"{paths[target.name]}/member")))
            for target in members
            if target.name in paths
        ]
        in_parallel(disks, Disk.read_position)
        for disk in sorted((disk for disk in disks if disk.revision), key=lambda disk: disk.revision, reverse=True):
            try:
                return disk.revision, _read_versions(disk, wanted)
            except _NOT_READ as error:
                logger().debug("the old data of an earlier run cannot be read", host=disk.name, why=str(error))
    return 0, {}


def _list_readers(members: Sequence[Target], hosts: Hosts) -> Generator[tuple[str, Callable[[KeysByPrefix], Values]]]:
    """Yield the members with a leader, and then all members by the revision on their disks.

    Without a leader, a running member may be behind one that is stopped.
    """
    answers = hosts.ask({target.name: [status_question(target)] for target in members})
    statuses = {name: status for name, (answer,) in answers.items() for status in etcd.answering_endpoints(answer)}
    serving = [target for target in members if target.name in statuses and statuses[target.name].leader]
    for target in sorted(serving, key=lambda target: statuses[target.name].revision, reverse=True):
        yield target.name, partial(_ask_member, target, hosts)

    reachable = {target.name: target for target in members if not answers[target.name][0].unknown}
    with open_host_disks(list(reachable.values())) as disks:
        for disk in sorted(disks, key=lambda disk: disk.revision, reverse=True):
            if disk.name in statuses:
                yield disk.name, partial(_ask_member, reachable[disk.name], hosts)
            if disk.revision:
                yield disk.name, partial(_read_disk, disk)


def page_question(target: Target, first_key: str, end: str) -> Command:
    """Return the question for the first objects of a range of keys. It needs no quorum."""
    options = (f"--limit={PAGE_SIZE}", "--consistency=s", "-w", "json")
    question = etcdctl(target, "get", *options, "--", first_key, end, timeout=PAGE_SECONDS, early=True)
    return replace(question, large_output=True, secret_output=True, retry_variant=None)


def _ask_member(target: Target, hosts: Hosts, wanted: KeysByPrefix) -> Values:
    values: Values = {}
    for keys in wanted.values():
        values |= _ask_in_pages(target, hosts, keys)
    return values


def _ask_in_pages(target: Target, hosts: Hosts, keys: Sequence[bytes]) -> Values:
    """Ask for one page at a time, each of which begins at the next wanted key."""
    end = f"{keys[-1].decode(errors='replace')} "  # the end of a range is not a part of it
    values: Values = {}
    position = 0
    while position < len(keys):
        question = page_question(target, keys[position].decode(errors="replace"), end)
        (answer,) = hosts.ask({target.name: [question]})[target.name]
        if not answer.ok:
            raise Unreadable(replace(answer, out="").tail(1))
        page = _parse_page(answer.out)
        values |= page
        if len(page) < PAGE_SIZE:
            break
        position = max(position + 1, bisect.bisect_right(keys, max(page)))
    return {key: values[key] for key in keys if key in values}


def _parse_page(text: str) -> Values:
    try:
        page = untrusted.load(text)
        if "header" not in page:
            raise ValueError
        return {base64.b64decode(pair["key"]): base64.b64decode(pair.get("value", "")) for pair in page.get("kvs", ())}
    except ValueError, KeyError, TypeError, AttributeError:
        raise Unreadable("etcdctl did not print a list of keys") from None


def _read_disk(disk: HostDisk, wanted: KeysByPrefix) -> Values:
    return {key: value for key, (_, value) in _read_versions(disk, wanted).items()}


def _read_versions(disk: HostDisk, wanted: KeysByPrefix) -> Versions:
    """Read the database. It lacks at most the writes of etcd's last tenth of a second, which are only in the log."""
    with scratch.create_file(0) as copy, refusing_damage():
        disk.download_keys(disk.database_path, [prefix.decode(errors="replace") for prefix in wanted], copy)
        index = Index(disk.name, open_database(copy), WantedKeys(prefixes=tuple(wanted)), ())
        return {key: index.read_stored(key) for keys in wanted.values() for key in keys if key in index.live}
