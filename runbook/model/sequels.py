"""Questions and uploads that depend on a host's answer; see ``Command.sequel`` and ``Upload.printed_by``."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from hashlib import sha256

from runbook.base.untrusted import ParseError
from runbook.model.step import Command, Result, Upload

Ask = Callable[[Mapping[str, Sequence[Command]]], Mapping[str, Sequence[Result]]]


def ask_whole(ask: Ask, asks: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
    """Ask the hosts, and append the output of each sequel to its answer. Only a sequel costs another round trip.

    A sequel may have one of its own, which gets the whole answer so far.
    """
    got = _ask_sparingly(ask, asks)
    last = {host: dict(enumerate(commands)) for host, commands in asks.items()}
    while last := _sequels(last, got):
        for host, results in _ask_sparingly(ask, {host: list(own.values()) for host, own in last.items()}).items():
            for number, result in zip(last[host], results, strict=True):
                first = got[host][number]
                got[host][number] = replace(first, out=first.out + result.out) if result.ok else result
    return {host: tuple(results) for host, results in got.items()}


def _ask_sparingly(ask: Ask, asks: Mapping[str, Sequence[Command]]) -> dict[str, list[Result]]:
    """Put a question that hosts share (``Command.shared``) only to the first. If it fails there, ask the others."""
    first = {c.shared: host for host in reversed(list(asks)) for c in asks[host] if c.shared}
    if not first:
        return {host: list(results) for host, results in ask(asks).items()}
    own: dict[tuple[str, int], Result] = {}
    shared: dict[str, Result] = {}

    def put(wanted: Callable[[str, Command], bool]) -> None:
        open_ = {h: [at for at, c in enumerate(asks[h]) if (h, at) not in own and wanted(h, c)] for h in asks}
        commands = {host: [asks[host][at] for at in numbers] for host, numbers in open_.items() if numbers}
        for host, results in (ask(commands) if commands else {}).items():
            for at, command, result in zip(open_[host], commands[host], results, strict=True):
                own[host, at] = result
                if command.shared and result.ok:
                    shared[command.shared] = result

    put(lambda host, command: first.get(command.shared, host) == host)
    put(lambda _, command: command.shared not in shared)
    return {h: [own[h, at] if (h, at) in own else shared[c.shared] for at, c in enumerate(asks[h])] for h in asks}


def _sequels(
    last: Mapping[str, Mapping[int, Command]], got: Mapping[str, Sequence[Result]]
) -> dict[str, dict[int, Command]]:
    found: dict[str, dict[int, Command]] = {}
    for host, commands in last.items():
        for number, command in commands.items():
            result = got[host][number]
            if command.sequel and result.ok and (sequel := command.sequel(result)):
                found.setdefault(host, {})[number] = sequel
    return found


def ask_one(ask: Callable[[Command], Result], command: Command) -> Result:
    """Return one host's whole answer to one question."""
    return ask_whole(lambda asks: {"": [ask(one) for one in asks[""]]}, {"": [command]})[""][0]


def filled_upload(upload: Upload, ask: Callable[[Command], Result]) -> Upload | Result:
    """Return the upload with its content, or else the failure. That never quotes the output, which may have keys."""
    if upload.printed_by is None:
        return upload
    said = ask_one(ask, replace(upload.printed_by, large=True))
    if said.unknown and not upload.source_node:
        return replace(said, out="")
    what = f"{upload.source} from {upload.source_node}" if upload.source_node else upload.source
    if not said.ok:
        why = replace(said, out="").tail() or f"exit code {said.code}"
        return Result(1, err=f"cannot get {what}: {why}")
    try:
        content = (upload.through(said.out) if upload.through else said.out).encode()
    except ParseError as error:
        return Result(1, err=f"cannot write {what}: {error}")
    digest = sha256(content).hexdigest()
    source = upload.source if content else ""  # without data to receive, a host takes the source for a path
    made = replace(upload, source=source, source_node=None, printed_by=None)
    return replace(made, sha256=digest, content=content, secret=bool(content))
