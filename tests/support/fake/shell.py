"""A small shell, enough for the texts in the steps' scripts, that can be stopped inside each command.

A text is parsed once and run as generators: a program yields wherever a crash would leave another state behind. What a
program does is the business of ``Programs``, how a text is cut into words that of ``syntax.py``.
``tests/unit/restore/test_fake_shell.py`` compares it with the real ``sh``.
"""

import functools
import re
from collections.abc import Generator, Sequence
from dataclasses import dataclass, field, replace
from typing import Protocol

from tests.support.fake.syntax import Captured, Parameter, Part, Sum, Unsupported, Word, pattern_of, tokens, word_of

type Execution = Generator[None, None, int]
"""A running command. It yields wherever it can be stopped, and returns its exit code."""


class Programs(Protocol):
    """What runs a simple command: a generator too, so that it can be stopped inside."""

    def program(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        """Run it; write to ``out`` and ``err``; return the exit code."""

    def glob(self, pattern: str) -> list[str]:
        """The paths that match."""

    def write(self, path: str, text: str) -> Execution:
        """What a redirection writes; not 0 where it cannot."""


class _Exit(Exception):
    def __init__(self, code: int) -> None:
        super().__init__(code)
        self.code = code


class _Break(Exception):
    """Out of the loop."""


class _Continue(Exception):
    """On with the loop."""


class _Unset(Exception):
    """``set -u``."""


# Commands. ``tested``: the exit code is being looked at, so ``set -e`` does not end the shell there.


class _Node(Protocol):
    def run(self, shell: Shell, tested: bool) -> Execution: ...


@dataclass(frozen=True, slots=True)
class Simple:
    position: int
    """Of its end among the tokens. It tells equal commands of one script apart."""
    words: tuple[Word, ...]
    target: Word | None = None
    to_err: bool = False
    quiet_err: bool = False

    def run(self, shell: Shell, tested: bool) -> Execution:
        argv: list[str] = []
        for word in self.words:
            if word.constant is not None:
                argv.append(word.constant)
            else:
                argv += shell.expand(word)
        if shell.held:
            argv = [shell.place(word) for word in argv]
        builtin = BUILTINS.get(argv[0])
        if builtin:
            return builtin(shell, argv)
        if argv[0] in shell.functions:
            code = yield from shell.functions[argv[0]].run(replace(shell, args=argv[1:]), tested)
            if code and shell.strict and not tested:
                raise _Exit(code)
            return code
        out: list[str] = []
        err: list[str] = []
        target = shell.expand(self.target)[0] if self.target else ""
        code = yield from shell.programs.program(argv, out, err)
        if target and target != "/dev/null":
            written = yield from shell.programs.write(target, "".join(out))
            code = code or written
        elif not target:
            (shell.err if self.to_err else shell.out).extend(out)
        if not self.quiet_err:
            shell.err += err
        if code and shell.strict and not tested:
            raise _Exit(code)
        return code


@dataclass(frozen=True, slots=True)
class _Assign:
    name: str
    word: Word

    def run(self, shell: Shell, tested: bool) -> Execution:
        shell.captured = 0
        only = self.word.parts[0] if len(self.word.parts) == 1 else None
        if isinstance(only, Captured) and only.text.startswith("sh "):  # a whole script can be stopped half-way too
            inner = shell.subshell(only.text)
            shell.captured = yield from inner.run()
            shell.err += inner.err
            shell.names[self.name] = "".join(inner.out).rstrip("\n")
        else:
            shell.names[self.name] = shell.join(self.word)
        if shell.captured and shell.strict and not tested:
            raise _Exit(shell.captured)
        return shell.captured


@dataclass(frozen=True, slots=True)
class _Hold:
    """``exec 7< DIRECTORY``."""

    number: str
    path: Word

    def run(self, shell: Shell, tested: bool) -> Execution:
        yield from ()
        shell.held[f"/proc/self/fd/{self.number}"] = shell.join(self.path)
        return 0


@dataclass(frozen=True, slots=True)
class _Function:
    name: str
    body: _Node

    def run(self, shell: Shell, tested: bool) -> Execution:
        yield from ()
        shell.functions[self.name] = self.body
        return 0


@dataclass(frozen=True, slots=True)
class _Block:
    nodes: tuple[_Node, ...]

    def run(self, shell: Shell, tested: bool) -> Execution:
        code = 0
        for node in self.nodes:
            code = yield from node.run(shell, tested)
        return code


@dataclass(frozen=True, slots=True)
class _AndOr:
    nodes: tuple[_Node, ...]
    operators: tuple[str, ...]

    def run(self, shell: Shell, tested: bool) -> Execution:
        code, last = 0, len(self.nodes) - 1
        for index, node in enumerate(self.nodes):
            if index and ((self.operators[index - 1] == "&&") != (code == 0)):
                continue
            code = yield from node.run(shell, tested or index < last)
            shell.names["?"] = str(code)  # no script reads it anywhere else
        return code


@dataclass(frozen=True, slots=True)
class _If:
    condition: _Node
    then: _Node
    other: _Node | None

    def run(self, shell: Shell, tested: bool) -> Execution:
        if (yield from self.condition.run(shell, True)) == 0:
            return (yield from self.then.run(shell, tested))
        if self.other:
            return (yield from self.other.run(shell, tested))
        return 0


@dataclass(frozen=True, slots=True)
class _For:
    name: str
    words: tuple[Word, ...]
    body: _Node

    def run(self, shell: Shell, tested: bool) -> Execution:
        code = 0
        for value in [v for word in self.words for v in shell.expand(word)]:
            shell.names[self.name] = value
            try:
                code = yield from self.body.run(shell, tested)
            except _Continue:
                code = 0
            except _Break:
                return 0
        return code


@dataclass(frozen=True, slots=True)
class _Case:
    word: Word
    branches: tuple[tuple[tuple[str, ...], _Node], ...]

    def run(self, shell: Shell, tested: bool) -> Execution:
        value = shell.join(self.word)
        for patterns, body in self.branches:
            if any(self._fits(shell, pattern, value) for pattern in patterns):
                return (yield from body.run(shell, tested))
        return 0

    def _fits(self, shell: Shell, pattern: str, value: str) -> bool:
        texts = ((quoted, re.escape(shell.join(word))) for quoted, word in pattern_of(pattern))
        found = "".join(text if quoted else text.replace(r"\*", ".*") for quoted, text in texts)
        return re.fullmatch(found, value, re.S) is not None


@dataclass(frozen=True, slots=True)
class _While:
    condition: _Node
    body: _Node

    def run(self, shell: Shell, tested: bool) -> Execution:
        code = 0
        while (yield from self.condition.run(shell, True)) == 0:
            try:
                code = yield from self.body.run(shell, tested)
            except _Continue:
                code = 0
            except _Break:
                return 0
        return code


class _Parser:
    """Recursive descent; newlines and semicolons are the same."""

    def __init__(self, text: str) -> None:
        self.tokens, self.at = tokens(text), 0

    def block(self, *ends: str) -> _Node:
        nodes: list[_Node] = []
        while True:
            while self._peek() == ";":
                self.at += 1
            if self._peek() in ends or not self._peek():
                return nodes[0] if len(nodes) == 1 else _Block(tuple(nodes))
            nodes.append(self._and_or())

    def _peek(self) -> str:
        return self.tokens[self.at] if self.at < len(self.tokens) else ""

    def _take(self, *wanted: str) -> str:
        token = self._peek()
        if wanted and token not in wanted:
            raise Unsupported(f"{token!r} where {' or '.join(wanted)} was expected")
        self.at += 1
        return token

    def _and_or(self) -> _Node:
        nodes, operators = [self._command()], []
        while self._peek() in ("&&", "||"):
            operators.append(self._take())
            while self._peek() == ";":
                self.at += 1
            nodes.append(self._command())
        return _AndOr(tuple(nodes), tuple(operators)) if operators else nodes[0]

    def _command(self) -> _Node:
        head = self._peek()
        if head == "if":
            return self._if()
        if head == "for":
            return self._for()
        if head == "while":
            return self._while()
        if head == "case":
            return self._case()
        if head.endswith("()"):
            return _Function(self._take().removesuffix("()"), self._command())
        if head == "{":
            self._take()
            body = self.block("}")
            self._take("}")
            return body
        return self._simple()

    def _if(self) -> _Node:
        self._take("if", "elif")
        condition = self.block("then")
        self._take("then")
        then = self.block("elif", "else", "fi")
        if self._peek() == "elif":
            return _If(condition, then, self._if())
        other = None
        if self._take("else", "fi") == "else":
            other = self.block("fi")
            self._take("fi")
        return _If(condition, then, other)

    def _while(self) -> _Node:
        self._take("while")
        condition = self.block("do")
        self._take("do")
        body = self.block("done")
        self._take("done")
        return _While(condition, body)

    def _case(self) -> _Node:
        self._take("case")
        word = word_of(self._take())
        self._take("in")
        branches: list[tuple[tuple[str, ...], _Node]] = []
        while True:
            while self._peek() == ";":
                self.at += 1
            if self._peek() == "esac":
                self.at += 1
                return _Case(word, tuple(branches))
            patterns = [self._take()]
            while not patterns[-1].endswith(")"):
                self._take("|")
                patterns.append(self._take())
            patterns[-1] = patterns[-1][:-1]
            branches.append((tuple(patterns), self.block(";;", "esac")))
            if self._peek() == ";;":
                self.at += 1

    def _for(self) -> _Node:
        self._take("for")
        name = self._take()
        self._take("in")
        words = []
        while self._peek() != ";":
            words.append(word_of(self._take()))
        self._take(";")
        self._take("do")
        body = self.block("done")
        self._take("done")
        return _For(name, tuple(words), body)

    def _simple(self) -> _Node:
        words: list[str] = []
        target, to_err, quiet_err = None, False, False
        while self._peek() not in ("", ";", ";;", "&&", "||"):
            token = self._take()
            if words == ["exec"] and token.endswith("<"):
                return _Hold(token[0], word_of(self._take()))
            if token == ">":
                target = word_of(self._take())
            elif token == "2>":
                self._take("/dev/null")
                quiet_err = True
            elif token == "2>&1":
                quiet_err = True
            elif token == ">&2":
                to_err = True
            else:
                words.append(token)
        assigned = re.fullmatch(r"([A-Za-z_]\w*)=(.*)", words[0], re.S) if len(words) == 1 else None
        if assigned:
            return _Assign(assigned[1], word_of(assigned[2]))
        return Simple(self.at, tuple(word_of(w) for w in words), target, to_err, quiet_err)


@functools.cache
def parse(text: str) -> _Node:
    """The text as a tree, made once."""
    parser = _Parser(text)
    tree = parser.block()
    if parser.at != len(parser.tokens):
        raise Unsupported(f"{parser.tokens[parser.at]!r} without its beginning")
    return tree


# Builtins.


def _set(shell: Shell, argv: list[str]) -> int:
    shell.strict, shell.careful = "e" in argv[1], "u" in argv[1]
    return 0


def _shift(shell: Shell, argv: list[str]) -> int:
    del shell.args[: int(argv[1]) if len(argv) > 1 else 1]
    return 0


def _exit(shell: Shell, argv: list[str]) -> int:
    raise _Exit(int(argv[1]))


def _loop(shell: Shell, argv: list[str]) -> int:
    raise _Continue if argv[0] == "continue" else _Break


def _colon(shell: Shell, argv: list[str]) -> int:
    return 0


BUILTINS = {
    "set": _set,
    "shift": _shift,
    "exit": _exit,
    "continue": _loop,
    "break": _loop,
    ":": _colon,
    "umask": _colon,
}


@dataclass(slots=True)
class Shell:
    """One run of one text."""

    text: str
    args: list[str]
    programs: Programs
    out: list[str] = field(default_factory=list)
    err: list[str] = field(default_factory=list)
    names: dict[str, str] = field(default_factory=dict)
    functions: dict[str, _Node] = field(default_factory=dict)
    strict: bool = False
    careful: bool = False
    held: dict[str, str] = field(default_factory=dict)
    """By what ``/proc`` calls it, which directory a descriptor holds."""
    captured: int = 0
    """The exit code of the last ``$(…)``, which is an assignment's."""

    def run(self) -> Execution:
        """Run to the end; yields where a crash would leave another state behind."""
        try:
            return (yield from parse(self.text).run(self, False))
        except _Exit as end:
            return end.code
        except _Unset as name:
            self.err.append(f"{name}: parameter not set\n")
            return 2

    def expand(self, word: Word) -> list[str]:
        """The fields that a word becomes: one, unless it globs, is ``"$@"`` or an unquoted value."""
        if word.all:
            return list(self.args)
        text = self.join(word)
        if word.fields:
            return text.split()
        return self.programs.glob(text) or [text] if word.globbing else [text]

    def place(self, word: str) -> str:
        """A path through a descriptor, as the path that it leads to."""
        return self.held.get(word[:15], word[:15]) + word[15:]

    def join(self, word: Word) -> str:
        """Its value as one text, as in an assignment."""
        return word.constant if word.constant is not None else self._join(word.parts)

    def _join(self, parts: Sequence[Part]) -> str:
        return "".join([p if isinstance(p, str) else self._value(p) for p in parts])

    def _value(self, part: Parameter | Captured | Sum) -> str:
        if isinstance(part, Captured):
            return self._captured(part.text)
        if isinstance(part, Sum):
            return str(self._sum(part.words))
        value = self._variable(part.name)
        if part.is_required and not value:
            raise _Unset(part.name)
        if part.fallback:
            return value or self._join(part.fallback)
        if value is None:
            if self.careful:
                raise _Unset(part.name)
            return ""
        if part.cut == "%/*":
            return value.rpartition("/")[0] if "/" in value else value
        if part.cut.startswith("%"):
            return value.removesuffix(part.cut[1:])
        return value.rpartition(part.cut[3:])[2] if part.cut else value

    def _sum(self, words: Sequence[str]) -> int:
        total, sign = 0, 1
        for each in words:
            if each in "+-":
                sign = 1 if each == "+" else -1
            else:
                total += sign * int(each if each.isdigit() else self.names[each])
        return total

    def _variable(self, name: str) -> str | None:
        if name.isdigit():
            return self.args[int(name) - 1] if int(name) <= len(self.args) else None
        return self.names.get(name)

    def subshell(self, text: str) -> Shell:
        """The shell of ``$(text)``."""
        return Shell(text, list(self.args), self.programs, names=dict(self.names), held=self.held)

    def _captured(self, text: str) -> str:
        inner = self.subshell(text)
        run = inner.run()
        try:
            while True:
                next(run)
        except StopIteration as end:
            self.captured = int(end.value)
        return "".join(inner.out).rstrip("\n")
