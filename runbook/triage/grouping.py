"""Say once what is true of several hosts. Pure."""

import re
from collections.abc import Callable, Hashable, Iterable, Sequence

from runbook.base.text import listed, printable
from runbook.control_plane.facts.cause import Layer, Problem

ProblemGroup = Sequence[Problem]
"""The problems that have the same cause and severity."""
_HOSTS = "\0"
"""Stands for the hosts in a sentence. No printable text has it."""
_FIGURE = re.compile(r"(?<![\w/.-])(?:[0-9a-f]{12,}|[IWEF]?\d[\w.:-]*)(?: (?:[KMGT]i?B|B|ms|s|min|h|days?)\b)?")
"""An ID, an address, a time or an amount, but no part of a path or a name."""


def group_by[Item](items: Iterable[Item], key: Callable[[Item], Hashable]) -> list[list[Item]]:
    """Return the items that have the same key, in the order of their first appearance."""
    groups: dict[Hashable, list[Item]] = {}
    for item in items:
        groups.setdefault(key(item), []).append(item)
    return list(groups.values())


def group_problems(problems: Iterable[Problem]) -> Sequence[ProblemGroup]:
    """Return one finding for each cause."""
    return group_by(problems, lambda problem: (problem.id, problem.severity))


def merge_sentences(sentences: Iterable[tuple[str, str]]) -> list[str]:
    """Take hosts with their sentences, and merge the sentences that differ only in the host's name.

    A name within a path or a command is not merged, so that each host keeps a command that works.
    """
    hosts_by_form: dict[str, list[str]] = {}
    for host, sentence in dict.fromkeys(sentences):
        form = printable(sentence)
        if host:
            form = re.sub(rf"(^|\b(?:on|of|from|to|bring) ){re.escape(host)}(?=[,;:)]?(?: |$))", rf"\1{_HOSTS}", form)
        hosts_by_form.setdefault(form, []).append(host)
    return [_fill_in_hosts(form, hosts) for form, hosts in hosts_by_form.items()]


def _fill_in_hosts(form: str, hosts: Sequence[str]) -> str:
    *others, last = hosts
    if not others:
        return form.replace(_HOSTS, last)
    if form.startswith(f"{_HOSTS} "):  # its verb is in the singular
        form = f"each of {form}"
    return form.replace(_HOSTS, f"{listed(others)} and {last}")


def describe_evidence(finding: ProblemGroup, *, all_figures: bool = True) -> list[str]:
    """Return what was seen. Of quoted lines that differ only in addresses, times and other numbers, one is enough.

    Without ``all_figures`` that holds for our own sentences too, unless they describe a fault of etcd or its data.
    """
    finding = [similar[0] for similar in group_by(finding, _statement_key)]
    if all_figures or (finding[0].is_fault and finding[0].cause.layer is Layer.ETCD):
        return [
            text
            for similar in group_by(finding, _without_quoted_figures)
            for text in _describe_similar(similar, "likewise")
        ]
    groups = group_by(finding, _without_figures)
    return [text for similar in groups for text in _describe_similar(similar, "also, with different numbers,")]


def _statement_key(problem: Problem) -> Hashable:
    """Return a key that is equal for problems that say the same about one subject on one host.

    The quote is left out of the key, because different pods report the same problem in different words.
    """
    if not problem.subject:
        return problem
    return problem.host, problem.subject, problem.evidence.replace(problem.quote, "")


def _describe_similar(similar: Sequence[Problem], how: str) -> list[str]:
    sentences = merge_sentences((problem.host, problem.evidence) for problem in similar)
    hosts = [problem.host for problem in similar]
    if len(sentences) == 1 or not all(hosts) or len(set(hosts)) < len(hosts):
        return sentences
    worst = min(similar, key=lambda problem: problem.margin)
    return [printable(f"{worst.evidence} ({how} on {listed(host for host in hosts if host != worst.host)})")]


def _without_quoted_figures(problem: Problem) -> tuple[str, str]:
    return problem.service, problem.evidence.replace(problem.quote, _FIGURE.sub("", problem.quote)).replace(
        problem.host, ""
    )


def _without_figures(problem: Problem) -> tuple[str, str]:
    return problem.service, _FIGURE.sub("", problem.evidence).replace(problem.host, "")
