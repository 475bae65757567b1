"""Choose the few objects of a snapshot whose values the checks need, so that the file is read only once.

They are the control planes' Nodes and leases, the admission webhooks, and the endpoints of the webhooks' Services. None
has a secret. The choice is made on raw bytes, so it may include too much; ``objects.kept`` decodes them.
"""

import base64
from collections.abc import Callable, Mapping

NODES, LEASES, ENDPOINTS, SLICES = b"minions", b"masterleases", b"services/endpoints", b"endpointslices"
WEBHOOKS = (b"validatingwebhookconfigurations", b"mutatingwebhookconfigurations")
KIND_PATHS = frozenset([NODES, LEASES, ENDPOINTS, SLICES, *WEBHOOKS])
_ROLES = (b"node-role.kubernetes.io/control-plane", b"node-role.kubernetes.io/master")
_MAX_BYTES = 32 << 20
"""Bytes that are kept. A file that is not from a cluster may have any number of such objects."""


def choose_values(places: Mapping[bytes, bytes], read: Callable[[bytes], bytes]) -> dict[str, str]:
    """Return the values by key, in base64. ``places`` has the kind of each candidate, and ``read`` returns a value."""
    kept: dict[bytes, bytes] = {}
    room = _MAX_BYTES

    def keep(key: bytes) -> None:
        nonlocal room
        if room > 0:
            kept[key] = read(key)
            room -= len(kept[key])

    for key, place in places.items():
        if place in (LEASES, *WEBHOOKS) or (place == NODES and _has_a_role(read(key))):
            keep(key)
    webhooks = b"".join(value for key, value in kept.items() if places[key] in WEBHOOKS)
    for key, place in places.items():
        if place in (ENDPOINTS, SLICES) and webhooks:
            *_, namespace, name = key.split(b"/")
            service = name.rpartition(b"-")[0] if place == SLICES else name
            if namespace in webhooks and service in webhooks:
                keep(key)
    return {key.decode("ascii", "replace"): base64.b64encode(value).decode() for key, value in sorted(kept.items())}


def _has_a_role(node: bytes) -> bool:
    return any(role in node for role in _ROLES)
