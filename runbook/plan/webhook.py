"""The webhooks of a plan: where their secrets are, which events they get, and why they may get none.

A webhook's URL, headers and routing key are credentials. So they are in no plan, journal, log or message, only in the
environment or in a file.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from pathlib import Path
from typing import Literal

from runbook.plan.plan_keys import key
from runbook.plan.reason import CauseAndRemedy

EVENTS = ("outage", "halted", "complete", "unverified", "rolled-back")
"""The events that a webhook gets by default. It may also list ``paused``."""
SECRET_KEYS = ("urlFrom", "headersFrom", "routingKeyFrom")
"""The plan's keys that say where a secret is."""


@dataclass(frozen=True)
class SecretFrom:
    """Where a secret is on the responder's machine: an environment variable or a file. False with neither."""

    env: str = ""
    file: Path | None = None

    def __bool__(self) -> bool:
        return bool(self.env or self.file)

    @property
    def description(self) -> str:
        """The place, for messages."""
        return f"the file {self.file}" if self.file else f"the environment variable {self.env}"


@dataclass(frozen=True)
class Webhook:
    """One webhook. ``on`` has the events that it gets, ``form`` the format of a post."""

    url_from: SecretFrom
    on: tuple[str, ...] = EVENTS
    form: Literal["generic", "slack", "pagerduty"] = field(default="generic", metadata=key("as"))
    headers_from: SecretFrom = SecretFrom()
    routing_key_from: SecretFrom = SecretFrom()


class Fault(StrEnum):
    """Why a webhook got no event; the value is the reference id."""

    MISSING = "webhook-url-missing"
    INVALID = "webhook-url-invalid"
    SECRET_MISSING = "webhook-secret-missing"  # noqa: S105 - an ID
    SECRET_INVALID = "webhook-secret-invalid"  # noqa: S105
    UNREACHABLE = "webhook-unreachable"
    UNTRUSTED = "webhook-untrusted"
    SILENT = "webhook-silent"
    REFUSED = "webhook-refused"
    """The webhook answered, but not with success. A redirect is refused too."""


MEANINGS: Mapping[str, CauseAndRemedy] = frozendict(
    {
        Fault.MISSING: CauseAndRemedy(
            "This machine does not have the URL of a webhook.",
            "Set the environment variable, or create the file, that `spec.notify` names.",
        ),
        Fault.INVALID: CauseAndRemedy(
            "The URL of a webhook is not an https:// URL, so runbook does not use it.",
            "Correct the URL in the environment variable or file that `spec.notify` names.",
        ),
        Fault.SECRET_MISSING: CauseAndRemedy(
            "This machine does not have the headers or the routing key of a webhook.",
            "Set the environment variable, or create the file, that `spec.notify` names.",
        ),
        Fault.SECRET_INVALID: CauseAndRemedy(
            "The headers or the routing key of a webhook cannot be sent as they are written.",
            "Write each header as `Name: value` on its own line, and a routing key without any other text.",
        ),
        Fault.UNREACHABLE: CauseAndRemedy(
            "No connection to the webhook was possible.",
            "Check the name and port in the URL, the network, and HTTPS_PROXY.",
        ),
        Fault.UNTRUSTED: CauseAndRemedy(
            "The webhook's certificate is not trusted.",
            "Check the name in the URL. For a private CA, set SSL_CERT_FILE to its certificate.",
        ),
        Fault.SILENT: CauseAndRemedy(
            "The webhook did not answer in time.", "Check the network and the webhook's server."
        ),
        Fault.REFUSED: CauseAndRemedy(
            "The webhook refused the event, or answered with a redirect.",
            "Check the URL, the headers and the routing key. The journal has the HTTP status.",
        ),
    }
)
"""What each fault means, and what to do."""
