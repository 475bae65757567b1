"""Read a few objects from the data that a restore is about to replace: from a running member, or else from a disk."""

from __future__ import annotations

import base64
import bisect
import contextlib
from collections.abc import Callable, Generator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from runbook.base import scratch, untrusted
from runbook.base.debug_log import logger
from runbook.base.errors import Refused
from runbook.cluster import etcd
from runbook.cluster.clients import etcdctl
from runbook.cluster.member_questions import status_question
from runbook.etcd_files.objects.index import Index, WantedKeys
from runbook.hosts.upload import SourceError
from runbook.members.recovery.disks import HostDisk, open_host_disks
from runbook.members.recovery.rebuild import open_database, refusing_damage
from runbook.members.remote_reader import Unreadable
from runbook.model.step import Command, Target
from runbook.model.transport import Hosts

PAGE_SIZE = 200
"""Objects in one answer of a running member."""
PAGE_SECONDS = 30.0

Values = dict[bytes, bytes]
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
            except (Refused, Unreadable, SourceError, OSError) as error:
                logger().debug("the objects that a restore replaces cannot be read", host=name, why=str(error))
                continue
            if is_same_cluster(values):
                return ReplacedObjects(name, values)
    return None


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
    """Read the database. It lacks at most the writes of etcd's last tenth of a second, which are only in the log."""
    with scratch.create_file(0) as copy, refusing_damage():
        disk.download_keys(disk.database_path, [prefix.decode(errors="replace") for prefix in wanted], copy)
        index = Index(disk.name, open_database(copy), WantedKeys(prefixes=tuple(wanted)), ())
        return {key: index.read_stored(key)[1] for keys in wanted.values() for key in keys if key in index.live}
