"""Ask which etcd member answers at a client URL, which may be that of a load balancer."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from runbook.base.shell import load
from runbook.hosts.programs.commands import script
from runbook.plan.step import Command, Result

ASK = load(__file__, "member_behind", "etcd.MEMBER_BEHIND")


@dataclass
class MemberReplies:
    """What one host has heard. ``member_ids`` are in hex, by URL. A URL in neither field proves nothing."""

    member_ids: dict[str, str] = field(default_factory=dict)
    refused_urls: set[str] = field(default_factory=set)


def member_question(urls: Sequence[str], ca: str, certificate: str, key: str) -> Command:
    """Return the question for a host that has these files."""
    return script(ASK, ca, certificate, key, *urls, timeout=15, changes=False)


def parse_replies(results: Iterable[Result]) -> MemberReplies:
    """Return the replies among a host's results."""
    replies = MemberReplies()
    for result in results:
        for line in result.out.splitlines():
            match line.split():
                case ["member", url, member_id]:
                    replies.member_ids[url] = member_id
                case ["refused", url, "-"]:
                    replies.refused_urls.add(url)
    return replies
