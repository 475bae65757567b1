"""After a command has failed, ask its host whether a disk is the cause."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.hosts import remote_command, scripts
from runbook.hosts.connection import Link
from runbook.plan.host_fault import FileSystem, describe_host_fault, may_be_disk_fault
from runbook.plan.plan import Node
from runbook.plan.step import Command, Result, Target
from runbook.plan.transport import REFUSALS

QUERY_TIMEOUT = 3.0
"""Seconds for the question. The outage may be running, and a broken disk does not answer."""
_FILE_SYSTEM_LINE = re.compile(
    r"(?P<index>\d{1,2}) (?P<blocks>\d{1,20}) (?P<block_size>\d{1,10}) "
    r"(?P<inodes>\d{1,20}) (?P<free_inodes>\d{1,20}) (?P<mode>r[wo]) (?P<mount>/.{0,200})"
)


def with_disk_cause(link: Link, target: Target, result: Result) -> Result:
    """Return the result, with its ``cause`` if it is a failure for which the host is at fault."""
    if result.ok or result.trouble or result.code in REFUSALS or not may_be_disk_fault(result.code, result.err):
        return result
    paths = target.host.paths
    etcd_dirs = (paths.data_dir, paths.wal_dir, paths.manifests) if isinstance(target.host, Node) else ()
    directories = [directory for directory in (paths.workspace, *etcd_dirs) if directory]
    question = Command(("sh", "-c", scripts.FILE_SYSTEMS, "runbook", *directories), QUERY_TIMEOUT, changes=False)
    (answer,) = remote_command.ask(link, [question])
    file_systems = list(parse_file_systems(directories, answer.out))
    return replace(result, cause=describe_host_fault(result.code, result.err, file_systems))


def parse_file_systems(directories: Sequence[str], answer: str) -> Iterator[FileSystem]:
    """Yield what the answer says about the directories. Other lines are ignored."""
    for match in filter(None, map(_FILE_SYSTEM_LINE.fullmatch, answer.splitlines())):
        index = int(match["index"])
        if index < len(directories):
            free_bytes = int(match["blocks"]) * int(match["block_size"])
            has_inodes = int(match["free_inodes"]) > 0 or int(match["inodes"]) == 0  # Btrfs reports none at all
            yield FileSystem(directories[index], match["mount"], free_bytes, has_inodes, match["mode"] == "rw")
