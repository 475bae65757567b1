"""Find and remove what `finish` has kept on a host, from the markers alone, so that no journal is needed."""

import posixpath
import re
from collections.abc import Iterable
from dataclasses import replace

from runbook.base.shell import HIDDEN_DIRECTORIES, Script, load
from runbook.base.text import printable
from runbook.base.untrusted import ParseError
from runbook.hosts.programs.commands import script
from runbook.plan.kept_files import KeptDirectory
from runbook.plan.plan import Node
from runbook.plan.step import Command, Result

LIST = Script("kept_data.LIST", HIDDEN_DIRECTORIES + load(__file__, "kept_data"))
REMOVE = load(__file__, "remove_kept_data", "kept_data.REMOVE")
_LINE = re.compile(r"(?P<age>-?\d{1,12}) (?P<path>.*/\.?(?P<run>[\w-]+-\d{8}t\d{6}z-[0-9a-f]{4})\.[\w.-]+)")


def question(node: Node) -> Command:
    """Return the read-only question for the kept directories of all plans."""
    paths = node.paths
    parent = posixpath.dirname(paths.data_dir)  # for the strategy new-directory
    places = filter(None, (paths.data_dir, paths.wal_dir, parent)) if node.is_member else ()
    return script(LIST, paths.workspace, *places, timeout=30, changes=False)


def remove(directories: Iterable[KeptDirectory], timeout: float) -> Command:
    """Return the command that deletes these directories. Their runs are closed, so it has no wrapper."""
    command = script(REMOVE, *(directory.path for directory in directories), timeout=timeout)
    return replace(command, skips_wrapper=True)


def parse_answer(result: Result) -> tuple[KeptDirectory, ...]:
    """Parse the answer to :func:`question`. Raises ParseError."""
    if not result.ok:
        raise ParseError(result.tail(1) or "the answer is incomplete")
    lines = filter(None, map(_LINE.fullmatch, dict.fromkeys(result.out.splitlines())))
    return tuple(KeptDirectory(printable(line["path"]), line["run"], int(line["age"])) for line in lines)
