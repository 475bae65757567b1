"""The members in a member's database, read from its file on the host, whether etcd runs or not."""

from dataclasses import dataclass

from runbook.base.shell import load
from runbook.base.untrusted import ParseError, Untrusted, from_json

NAMED = load(__file__, "member_database", "memberdata.NAMED")


@dataclass(frozen=True)
class StoredMember:
    """A member as stored in a database."""

    name: str
    peer_urls: tuple[str, ...]
    client_urls: tuple[str, ...]


def parse_member(text: str) -> StoredMember | None:
    """Parse one member's JSON from etcd's bucket ``members``; None if it never started or cannot be parsed."""
    try:
        document = Untrusted(from_json(text, "member"), "member")
        member = StoredMember(document.text("name", ""), document.texts("peerURLs"), document.texts("clientURLs"))
    except ParseError:
        return None
    return member if member.name and member.peer_urls else None
