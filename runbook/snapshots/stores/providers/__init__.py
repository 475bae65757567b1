"""Endpoint and credentials of each cloud provider, found where the provider's own tools look. Never in a plan.

Each module has ``NAME``, ``CREDENTIALS`` for messages, and ``access(place, env)``, which connects to nothing.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from runbook.plan.plan import BUCKET_IN_HOST, StoreLocation
from runbook.snapshots.stores.base import StoreTrouble


@dataclass(frozen=True)
class Access:
    """The library's ``options``, and a CA certificate to trust.

    ``login`` returns credentials in the library's form, or raises StoreTrouble. Without it, the library finds them.
    ``find_failed_renewal`` is asked when the store has rejected the credentials.
    """

    options: dict[str, Any]
    login: Callable[[], dict[str, Any]] | None = None
    certificate: bytes = b""
    find_failed_renewal: Callable[[], StoreTrouble | None] = lambda: None


def require_no_s3_settings(location: StoreLocation) -> None:
    """Raise StoreTrouble if the place has settings that only S3 knows."""
    if BUCKET_IN_HOST in location.endpoint_option:
        what = f"only S3 can have the bucket in the host name, and the store is {location.url}"
        raise StoreTrouble(what, "give the server's own URL as the endpoint")
    if location.server_side or location.kms_key:
        raise StoreTrouble(
            f"serverSideEncryption and kmsKey are for S3 only, and the store is {location.url}",
            "remove both from the plan: with this provider, the bucket's own settings decide about encryption",
        )
