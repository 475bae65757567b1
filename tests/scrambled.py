"""Run tests against a program whose messages are random text: ``python -m tests.scrambled [PYTEST ARGUMENTS]``.

This proves that neither the program nor a test reads one of our sentences. Golden files and generated pages are not
compared in such a run.

The source files stay as they are. Scrambled byte code is written to a cache of its own, which every process that a test
starts uses too (``PYTHONPYCACHEPREFIX``).
"""

from __future__ import annotations

import ast
import importlib.util
import marshal
import os
import random
import re
import struct
import sys
from pathlib import Path

ROOT = Path(__file__).parents[1]
CACHE = ROOT / ".cache/scrambled"
FLAG = "RUNBOOK_SCRAMBLED"

PROSE = re.compile(r"(?<![\w/.-])[A-Za-z][a-z']*[,:.]? (?:\{\} )?[a-z']+[,:]? (?:\{\} )?[a-z']+\b")
"""Three words in a row, with or without values between them. Keys, references and options have no spaces."""
WORD = re.compile(r"`[^`]*`|\{[^{}]*\}|%\(\w+\)|(?<![$\\%<&\w/.=@-])([A-Za-z][a-z]+)(?![\w/=@-]|\.\w|://)")
"""A word, in group 1. Quoted commands, placeholders, options and paths are data."""
PROGRAMS = "runbook|kubectl|kubeadm|etcdctl|etcdutl|crictl|systemctl|journalctl|ssh|sudo|curl|openssl|apt-get|pip"
CODE = re.compile(
    rf"^\s*(?:{PROGRAMS}) (?!is |was |has |does |did |cannot )|^\s*(?:mv|echo|else|fi|find /) "
    r'|"\$|\$\(| && |\||; then$|; do$|/dev/null'
    r"|^\{\} (?:rollout restart|get deployments)"  # after kubectl and its options
    r"|^(?:PRAGMA|CREATE|SELECT|INSERT|REPLACE) "  # SQL
)
"""A line that is a command to type, a part of a script, or a pattern with alternatives."""
FOREIGN = (
    "required revision has been compacted",  # etcd
    "mapping values are not allowed",  # PyYAML
    r"the (\S+) key sent by the remote host is\s+(\S+?)\.?$",  # this and the next two: OpenSSH
    r"connect to host \S+ port \d+: (.*)",
    "Match final all\nUser runbook-unset\n",
    "context deadline exceeded",  # Go
    "regular empty file",  # stat
    "No such file",  # strerror
    "error sending request",  # this and the next four: obstore
    "error decoding response body",
    "error reading a body",
    "specified container does not exist",
    "incorrectly configured region",
)
"""What other programs say, and this program may search for."""


class Scrambler(ast.NodeTransformer):
    """Replace the words of each text. Two equal texts get different words, so that a comparison of them fails."""

    def __init__(self, seed: str) -> None:
        self.random = random.Random(seed)  # noqa: S311 - no secret depends on it

    def visit_Constant(self, node: ast.Constant) -> ast.AST:
        self._replace([node])
        return node

    def visit_JoinedStr(self, node: ast.JoinedStr) -> ast.AST:
        self._replace(node.values)
        for part in node.values:
            if isinstance(part, ast.FormattedValue):
                self.visit(part.value)
        return node

    def _replace(self, parts: list[ast.expr]) -> None:
        texts = {part: part.value for part in parts if isinstance(part, ast.Constant) and isinstance(part.value, str)}
        whole = "".join(texts.get(part, "{}") if isinstance(part, ast.Constant) else "{}" for part in parts)
        if not PROSE.search(whole) or whole in FOREIGN or whole.startswith("\nset -u"):
            return
        lines = [line if CODE.search(line) else WORD.sub(self._other, line) for line in whole.split("\n")]
        other = "\n".join(lines)  # of the same length
        for part in parts:
            length = len("{}")
            if isinstance(part, ast.Constant) and part in texts:
                length = len(texts[part])
                part.value = other[:length]
            other = other[length:]

    def _other(self, found: re.Match[str]) -> str:
        if not found[1]:
            return found[0]
        word = "".join(self.random.choices("bcdfghjklmnpqrstvwxz", k=len(found[1])))
        return word.capitalize() if found[1].istitle() else word


def environment(cache: Path = CACHE) -> dict[str, str]:
    """Compile the program with other words, and return the environment of a process that uses the result."""
    for source in ROOT.glob("runbook/**/*.py"):
        if source.is_relative_to(ROOT / "runbook/lab"):  # the stand-ins speak for other programs
            continue
        tree = Scrambler(str(source.relative_to(ROOT))).visit(ast.parse(source.read_bytes()))
        code, stat = compile(tree, source, "exec", dont_inherit=True), source.stat()
        header = importlib.util.MAGIC_NUMBER + struct.pack("<3I", 0, int(stat.st_mtime), stat.st_size)  # PEP 552
        target = cache / source.parent.relative_to("/") / f"{source.stem}.{sys.implementation.cache_tag}.pyc"
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(header + marshal.dumps(code))
    inherited = {name: value for name, value in os.environ.items() if name != "PYTHONDONTWRITEBYTECODE"}
    return inherited | {"PYTHONPYCACHEPREFIX": str(cache), FLAG: "1"}


if __name__ == "__main__":
    os.execve(sys.executable, [sys.executable, "-m", "pytest", *sys.argv[1:]], environment())  # noqa: S606 - ourselves
