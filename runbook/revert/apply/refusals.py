"""Why the API server has refused a request, and the advice that fits. Pure.

kubectl prints only the reason and the message of the API server's answer, so the cause is taken from those words.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from enum import Enum, auto
from typing import NamedTuple

from runbook.base.redaction import redact
from runbook.base.text import list_briefly
from runbook.base.untrusted import cut_middle
from runbook.revert.apply.deletion_advice import PLAIN_KINDS
from runbook.revert.parcel.helm import is_record_name
from runbook.revert.parcel.item import ObjectId
from runbook.revert.parcel.references import SECRET
from runbook.snapshots.etcd_files.objects.decoding import Json

_MAX_TEXT_LENGTH = 400
_PREAMBLE = re.compile(r'error when \w+ "STDIN": ')
_CONFLICT = re.compile(r'\(Conflict\).*Operation cannot be fulfilled on \S+ "([^"]+)"')
_DELETE_IT = "delete it yourself, and revert it by its name, with --to and without --through or --change"


class Cause(Enum):
    """What has refused a request."""

    ADMISSION = auto()
    """A webhook, a policy, a quota or a LimitRange."""
    IMMUTABLE = auto()
    OTHER = auto()
    UNKNOWN = auto()
    """The API server was not asked for its reason."""


_WORDS_BY_CAUSE = {
    Cause.ADMISSION: r"admission webhook|failed calling webhook|ValidatingAdmissionPolicy|\(Forbidden\)",
    Cause.IMMUTABLE: r"immutable|cannot change roleRef|may not (be )?change|updates to .* are forbidden",
}


class Refusal(NamedTuple):
    """``text`` is the first line of the API server's message; "" if that is unknown, or may quote a Secret."""

    cause: Cause = Cause.UNKNOWN
    text: str = ""


def parse_refusal(name: ObjectId, errors: str) -> Refusal:
    """Parse what kubectl has printed about one object."""
    lines = [line.strip() for line in redact(errors).splitlines() if line.strip() and not line.startswith("Warning:")]
    if not lines:
        return Refusal()
    has_only_heading = lines[0].endswith(":")  # a list of faults follows
    text = _PREAMBLE.sub("", " ".join(lines[:2] if has_only_heading else lines[:1]))
    cause = next((cause for cause, words in _WORDS_BY_CAUSE.items() if re.search(words, text)), Cause.OTHER)
    is_secret = name.kind == SECRET or is_record_name(name.name)
    return Refusal(cause, "" if is_secret else cut_middle(text, _MAX_TEXT_LENGTH))


def list_busy_names(errors: str) -> set[str]:
    """Return the names of the objects for which kubectl has reported a conflict of versions."""
    return set(_CONFLICT.findall(errors))


class NewGates(NamedTuple):
    """The webhooks, policies, quotas and LimitRanges that a revert deletes before it sends any other request."""

    bodies: Sequence[Json]

    def count_refusals(self, errors: str, failed: Sequence[ObjectId]) -> int:
        """Return how many of kubectl's errors about these objects come from one of the gates."""
        namespaces = {"", *(name.namespace for name in failed)}
        concerned = (body for body in self.bodies if body["metadata"].get("namespace", "") in namespaces)
        patterns = [pattern for body in concerned for pattern in _list_signatures(body)]
        lines = (line for line in errors.splitlines() if not line.startswith("Warning:"))
        return sum(any(re.search(pattern, line) for pattern in patterns) for line in lines)


def _list_signatures(gate: Json) -> Iterator[str]:
    """Yield the patterns by which the API server names this gate in a refusal. It does not name a LimitRange."""
    name = re.escape(gate["metadata"]["name"])
    yield from (f'webhook "{re.escape(webhook["name"])}"' for webhook in gate.get("webhooks") or ())
    if gate["kind"].endswith("AdmissionPolicy"):
        yield f"[Pp]olicy '{name}'"
    elif gate["kind"].endswith("AdmissionPolicyBinding"):
        yield f"binding '{name}'"
    elif gate["kind"] == "ResourceQuota":
        yield f"quota: {name}[,:]"
    elif gate["kind"] == "LimitRange":
        yield r"(usage|ratio) per (Container|Pod|PersistentVolumeClaim) is"


def describe_reasons(refused: Mapping[ObjectId, Refusal]) -> str:
    """Return the API server's reasons, each after a semicolon."""
    reasons = "".join(f"; {name}: {refusal.text}" for name, refusal in refused.items() if refusal.text)
    if any(refusal.cause is not Cause.UNKNOWN and not refusal.text for refusal in refused.values()):
        reasons += "; the reason for a Secret is not shown, because it may quote the Secret"
    return reasons


def advise_on_refused(refused: Mapping[ObjectId, Refusal]) -> str:
    """Return how to revert objects that the API server refuses. Only a plain object is ever to be deleted."""
    by_cause = defaultdict(list)
    for name, refusal in refused.items():
        by_cause[refusal.cause].append(name)
    advice = []
    if names := list_briefly(by_cause[Cause.ADMISSION]):
        advice.append(f"repair or suspend the webhook, policy or limit that refuses {names}")
    if names := list_briefly(name for name in by_cause[Cause.IMMUTABLE] if name.kind in PLAIN_KINDS):
        advice.append(f"replace each immutable object ({names}): {_DELETE_IT}")
    if names := list_briefly(name for name in by_cause[Cause.IMMUTABLE] if name.kind not in PLAIN_KINDS):
        advice.append(f"correct the other fields of {names} by hand, because an immutable field cannot go back")
    if names := list_briefly([*by_cause[Cause.OTHER], *by_cause[Cause.UNKNOWN]]):
        advice.append(f"fix what the API server objects to in {names}")
    if names := list_briefly(name for name in by_cause[Cause.UNKNOWN] if name.kind in PLAIN_KINDS):
        advice.append(f"if one of {names} is immutable, {_DELETE_IT}")
    return "; ".join(advice)
