"""Find hosts on the command line that are one machine, and machines that were cloned from one template.

A machine-id proves little: hosts cloned from one template often share it, and SSH host keys too. So member name, host
name, addresses, SSH host keys and boot id are all compared. One difference is enough for two machines.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import combinations

from runbook.base.errors import UsageError
from runbook.base.text import listed
from runbook.discovery.draft import Draft
from runbook.discovery.output_file import NOTHING
from runbook.survey.facts import HostFacts


def one_machine(a: HostFacts, b: HostFacts) -> bool:
    """Whether both hosts answered, and no answer distinguishes them."""
    if a.silent or b.silent or (a.setup.name, a.hostname) != (b.setup.name, b.hostname):
        return False
    if a.setup.boot and b.setup.boot and a.setup.boot != b.setup.boot:
        return False
    pairs = (({*a.addresses}, {*b.addresses}), (a.setup.host_keys, b.setup.host_keys))
    known = [(own, other) for own, other in pairs if own and other]
    if any(not own & other for own, other in known):
        return False
    return bool(known) or bool(a.setup.boot and b.setup.boot)


def refuse_twins(seen: Sequence[HostFacts], words: Mapping[str, str], again: Callable[[Sequence[str]], str]) -> None:
    """Raises UsageError if two hosts on the command line are one machine: a plan never omits a host silently.

    ``words``: the argument typed for each host, by the host's name; ``again`` returns the same command with other
    hosts.
    """
    for a, b in combinations(seen, 2):
        if one_machine(a, b):
            why = f"the host name is {a.hostname} on both, and no boot ID, address or SSH host key tells them apart"
            raise twice(words[a.name], words[b.name], why, list(words.values()), again)


def twice(first: str, second: str, why: str, words: Sequence[str], again: Callable[[Sequence[str]], str]) -> UsageError:
    """Return the error for two arguments that mean one machine; the next command has only the first of them."""
    rest = list(words)
    rest.reverse()
    rest.remove(second)
    rest.reverse()
    return UsageError(
        f"--host {first} and --host {second} are the same machine: {why}",
        reference="host-given-twice",
        true=NOTHING,
        means="name each host once; if you meant another host, correct its --host",
        next=(again(rest),),
    )


def mind_clones(draft: Draft, seen: Sequence[HostFacts]) -> None:
    """Warn of machines that share an identifier that should be unique."""
    heard = [s for s in seen if not s.silent]
    for ids in _shared((s.name, [s.setup.machine_id]) for s in heard):
        text = "these hosts have the same /etc/machine-id; kubeadm requires unique ones"
        draft.warn("nodes", f"{listed(ids)}: {text}")
    for ids in _shared((s.name, s.setup.host_keys) for s in heard):
        text = (
            "these hosts have the same SSH host key, so each can impersonate the other; create new keys (ssh-keygen -A)"
        )
        draft.warn("nodes", f"{listed(ids)}: {text}")


def _shared(by_host: Iterable[tuple[str, Iterable[str]]]) -> list[tuple[str, ...]]:
    """Return the groups of hosts that have a value in common, each group once."""
    hosts: dict[str, list[str]] = {}
    for word, values in by_host:
        for value in values:
            if value:
                hosts.setdefault(value, []).append(word)
    return list(dict.fromkeys(tuple(words) for words in hosts.values() if len(words) > 1))
