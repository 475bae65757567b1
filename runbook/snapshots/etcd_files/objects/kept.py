"""Decode the few objects that are kept while a snapshot's content is read."""

import base64
import contextlib
from collections.abc import Iterator

from runbook.base.errors import Refused
from runbook.base.untrusted import ParseError, Untrusted
from runbook.hosts.programs import api_leases, clients, kubernetes
from runbook.hosts.programs.outside_members import KnownMember, MemberSource, url_of
from runbook.plan.plan import Node
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.etcd_files.objects.decoding import decode


def kept_objects(content: Content, *kinds: str) -> Iterator[Untrusted]:
    """Yield the objects of these kinds, without those that are encrypted or damaged."""
    for value in content.kept.values():
        try:
            body = decode(base64.b64decode(value)).body
        except Refused:
            continue
        if body.get("kind") in kinds:
            yield Untrusted(body, body["kind"])


# The members that a snapshot names: etcd's own, the control planes among its Nodes, and the API servers' leases.
def members_named_in(content: Content, like: Node) -> list[KnownMember]:
    """Return each host once. A Node or a lease has only an address, so it gets the scheme and port of ``like``."""
    members = [
        KnownMember(member.name, member.peer_urls, (), "the snapshot", MemberSource.SNAPSHOT)
        for member in content.members
    ]
    scheme = "https" if like.has_tls else "http"
    for name, address, origin in _find_control_planes(content):
        url = url_of(scheme, address, clients.peer_port(like))
        guess = KnownMember(name, (url,), (), origin, MemberSource.KUBERNETES)
        if not any(set(guess.hosts) <= set(known.hosts) for known in members):
            members.append(guess)
    return members


def _find_control_planes(content: Content) -> Iterator[tuple[str, str, str]]:
    """Yield the name and the address of each control-plane host, and where the snapshot has them."""
    for item in kept_objects(content, "Node"):
        with contextlib.suppress(ParseError):
            node = kubernetes.parse_node(item)
            if node.control_plane and node.internal:
                yield node.name, node.internal, "the snapshot's Nodes"
    for address in api_leases.addresses_in_keys(content.kept):
        yield "", address, "the snapshot's leases"
