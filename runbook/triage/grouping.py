"""Say once what is true of several hosts. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import TypeVar

from runbook.base.text import listed, printable
from runbook.survey.cause import Problem

Item = TypeVar("Item")
Finding = Sequence[Problem]
"""The problems that have the same cause and severity."""
_HOSTS = "\0"
"""Stands for the hosts in a sentence. No printable text has it."""


def grouped(items: Iterable[Item], key: Callable[[Item], Hashable]) -> list[list[Item]]:
    """Return the items that have the same key, in the order of their first appearance."""
    groups: dict[Hashable, list[Item]] = {}
    for item in items:
        groups.setdefault(key(item), []).append(item)
    return list(groups.values())


def findings(problems: Iterable[Problem]) -> Sequence[Finding]:
    """Return one finding for each cause."""
    return grouped(problems, lambda one: (one.id, one.severity))


def merged(sentences: Iterable[tuple[str, str]]) -> list[str]:
    """Take hosts with their sentences, and merge the sentences that differ only in the host's name.

    A name within a path or a command is not merged, so that each host keeps a command that works.
    """
    hosts_by_form: dict[str, list[str]] = {}
    for host, sentence in dict.fromkeys(sentences):
        form = printable(sentence)
        if host:
            form = re.sub(rf"(^|\b(?:on|of|from|to|bring) ){re.escape(host)}(?=[,;:)]?(?: |$))", rf"\1{_HOSTS}", form)
        hosts_by_form.setdefault(form, []).append(host)
    return [_filled(form, hosts) for form, hosts in hosts_by_form.items()]


def _filled(form: str, hosts: Sequence[str]) -> str:
    *others, last = hosts
    if not others:
        return form.replace(_HOSTS, last)
    if form.startswith(f"{_HOSTS} "):  # its verb is in the singular
        form = f"each of {form}"
    return form.replace(_HOSTS, f"{listed(others)} and {last}")


def evidence_of(finding: Finding) -> list[str]:
    """Return what was seen. Of sentences that differ only in addresses, times and other numbers, one is enough."""
    said = []
    for alike in grouped(finding, _words):
        sentences = merged((one.host, one.evidence) for one in alike)
        hosts = [one.host for one in alike]
        if len(sentences) > 1 and all(hosts) and len(set(hosts)) == len(hosts):
            sentences = [printable(f"{alike[0].evidence} (likewise on {listed(hosts[1:])})")]
        said += sentences
    return said


def _words(problem: Problem) -> tuple[str, ...]:
    words = re.findall(r"\w+", problem.evidence.replace(problem.host, ""))
    return problem.service, *(word for word in words if word.isalpha())
