"""Questions with an answer that may refer to other things on the host; see ``Command.sequel``."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from runbook.model.step import Command, Result

Ask = Callable[[Mapping[str, Sequence[Command]]], Mapping[str, Sequence[Result]]]


def ask_whole(ask: Ask, asks: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
    """Ask the hosts, and append the output of each sequel to its answer. Only a sequel costs a second round trip."""
    got = {host: list(results) for host, results in ask(asks).items()}
    sequels: dict[str, dict[int, Command]] = {}
    for host, commands in asks.items():
        for number, (command, result) in enumerate(zip(commands, got[host], strict=True)):
            if command.sequel and result.ok and (sequel := command.sequel(result)):
                sequels.setdefault(host, {})[number] = sequel
    more = ask({host: list(own.values()) for host, own in sequels.items()}) if sequels else {}
    for host, results in more.items():
        for number, result in zip(sequels[host], results, strict=True):
            first = got[host][number]
            got[host][number] = replace(first, out=first.out + result.out) if result.ok else result
    return {host: tuple(results) for host, results in got.items()}
