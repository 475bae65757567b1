"""Questions for Kubernetes' keys to a member whose host may have no API server, and so no ``--etcd-prefix`` to read.

The usual place is asked first. Only if it has nothing does a sequel look further.
"""

from dataclasses import dataclass, replace

from runbook.base.shell import Script, load
from runbook.hosts.programs import clients
from runbook.hosts.programs.client_answers import ETCDCTL_ANSWERS
from runbook.hosts.programs.commands import script
from runbook.hosts.programs.host_config import ETCD_PREFIX, ApiServerConfig
from runbook.hosts.programs.identity import BY_WORKLOADS, IN_USE, Setup, is_automatic, setup_of
from runbook.plan.step import Command, Result, Target

GET_SCRIPT = Script("below_prefix.GET", clients.FIND_PREFIX_SCRIPT + load(__file__, "below_prefix"))
UNKNOWN = "?"
"""In the place of a prefix that the member's keys must show."""


@dataclass(frozen=True)
class _IfEmpty:
    then: Command

    def __call__(self, result: Result) -> Command | None:
        has_keys = '"kvs"' in result.out if result.out.startswith("{") else bool(result.out.strip())
        return None if has_keys else self.then


def prefix_of(api: ApiServerConfig | None) -> str:
    """Return the prefix of a host's API server, or :data:`UNKNOWN`."""
    return api.etcd_prefix if api else UNKNOWN


def keys_question(target: Target, prefix: str, ends: str, options: str) -> Command:
    """Return the question for the keys with these ends, which are separated by spaces."""
    words = (*clients.etcdctl_words(target, 6), f"--endpoints={''.join(target.node.client_urls[:1])}")
    question = script(GET_SCRIPT, prefix, ends, options, *words, timeout=30, changes=False)
    return replace(question, answers=ETCDCTL_ANSWERS)


def or_else(first: Command, then: Command) -> Command:
    """Return the first question, followed by the other if it prints no key."""
    return replace(first, sequel=_IfEmpty(then))


def setup_question(target: Target, setup: Setup, prefix: str) -> Command:
    """Return the question for keys that may show a cluster's setup; :func:`shows_setup` judges them."""
    first_prefix = ETCD_PREFIX if prefix == UNKNOWN else prefix
    usual = clients.etcdctl(target, *setup.question(first_prefix), timeout=30, early=True)
    if setup == BY_WORKLOADS == setup_of(target.plan):
        return or_else(usual, keys_question(target, prefix, " ".join(IN_USE), "--keys-only --prefix --limit=100"))
    if prefix != UNKNOWN:
        return usual
    options = "--keys-only --prefix --limit=1" if setup == BY_WORKLOADS else "--keys-only"
    return or_else(usual, keys_question(target, prefix, setup.key, options))


def shows_setup(answer: Result) -> bool:
    """Return True if the answer to :func:`setup_question` has a key that no empty cluster has."""
    return any(not is_automatic(key.encode()) for key in answer.out.split())
