"""``runbook evidence``: verify statements against the auditor's own list of keys, and list those in a store."""

import contextlib
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from datetime import UTC, datetime

from runbook.base import formats
from runbook.base.errors import Refused, Unavailable
from runbook.base.text import columns, duration, printable
from runbook.base.untrusted import load
from runbook.drill.evidence.pages import RESULTS, format_seconds
from runbook.drill.evidence.signatures import find_principal
from runbook.drill.evidence.statement import PREDICATE, SUFFIX, TYPE
from runbook.drill.record import Json
from runbook.plan.drill_plan import LEVELS
from runbook.plan.plan import StoreLocation
from runbook.snapshots.stores.base import NotThere, Store, StoreTrouble
from runbook.snapshots.stores.catalogue import CLOCK_TOLERANCE
from runbook.snapshots.stores.registry import open_store

MAX_BYTES = 1 << 20
TEXT_KEYS = ("file", "cluster", "level", "result", "finished")
FIGURE_KEYS = ("rpo_seconds", "rto_seconds")


@dataclass(frozen=True)
class AuditPolicy:
    """What an auditor accepts. Without ``allowed_signers`` no signature is checked. ``max_age``: seconds, 0 for any."""

    allowed_signers: bytes | None
    cluster: str = ""
    max_age: float = 0.0
    level: str = LEVELS[0]
    accepted: dict[bytes, str] = field(default_factory=dict, compare=False)
    """The keys that ssh-keygen has found in ``allowed_signers`` so far."""


@dataclass(frozen=True)
class AuditResult:
    """One statement. ``facts`` is empty if it is unreadable or its signature is wrong."""

    name: str
    facts: Json
    refusal: Refused | None = None
    failure: Json = field(default_factory=dict)
    """The ``exit_code`` and the ``error`` of a drill that has failed, as far as its statement has them."""

    def document(self) -> Json:
        """Return the result for programs. ``proven``: an allowed key signed that the drill passed."""
        error = {"reference": self.refusal.reference, "error": self.refusal.message} if self.refusal else {}
        return {**self.facts, "file": self.name, "proven": not error and bool(self.facts["signer"]), **error}


def audit(name: str, data: bytes, signature: bytes, policy: AuditPolicy) -> AuditResult:
    """Judge the statement in the file of this name. Raises Unavailable."""
    facts: Json = {}
    try:
        allowed = policy.allowed_signers
        principal = None if allowed is None else find_principal(data, signature, allowed, policy.accepted)
        if principal == "":
            raise Refused(f"{name} has no valid signature by an allowed signer", reference="evidence-not-signed")
        facts = _parse_facts(name, data) | {"signer": principal}
        _require_acceptable(name, facts, policy)
    except Refused as refusal:
        return AuditResult(name, facts, refusal, _parse_failure(data) if facts else {})
    return AuditResult(name, facts)


def _parse_failure(data: bytes) -> Json:
    failure = load(data)["predicate"].get("failure")
    return failure if isinstance(failure, dict) else {}


def _parse_facts(name: str, data: bytes) -> Json:
    try:
        statement = load(data)
        facts = {key: statement["predicate"][key] for key in (*TEXT_KEYS, *FIGURE_KEYS)}
        facts["interval_seconds"] = statement["predicate"].get("interval_seconds")
        facts["missed"] = list(map(str, statement["predicate"]["missed_targets"]))
        facts["failed"] = list(map(str, statement["predicate"]["failedTests"]))
        is_valid = (
            (statement["_type"], statement["predicateType"]) == (TYPE, PREDICATE)
            and all(isinstance(facts[key], str) for key in TEXT_KEYS)
            and all(facts[key] is None or 0 <= facts[key] < 1e12 for key in (*FIGURE_KEYS, "interval_seconds"))
            and facts["level"] in LEVELS
            and facts["result"] in RESULTS
            and datetime.fromisoformat(facts["finished"]).tzinfo is UTC
        )
    except ValueError, KeyError, TypeError:
        is_valid = False
    if later := _describe_if_later(data, valid=is_valid):
        raise Refused(f"{name} is {later}", reference="later-release", next=(formats.UPGRADE,))
    if not is_valid:
        raise Refused(f"{name} is not the evidence of a drill", reference="evidence-invalid")
    return facts


def _describe_if_later(data: bytes, *, valid: bool) -> str:
    """Say if the statement has a later format, or is not ``valid`` here because a later release wrote it."""
    with contextlib.suppress(ValueError, KeyError, TypeError, AttributeError):
        predicate = load(data)["predicate"]
        later = formats.EVIDENCE.describe_if_later(predicate.get(formats.KEY))
        return later or ("" if valid else formats.describe_later_writer(predicate["versions"]["runbook"]))
    return ""


def _require_acceptable(name: str, facts: Json, policy: AuditPolicy) -> None:
    age = datetime.now(UTC) - datetime.fromisoformat(facts["finished"])
    if facts["file"] != name:
        raise Refused(f"{name} is a copy of {facts['file']}", reference="evidence-replayed")
    if policy.cluster not in ("", facts["cluster"]):
        raise Refused(f"{name} is not about {policy.cluster}", reference="evidence-other-cluster")
    if age < -CLOCK_TOLERANCE:
        raise Refused(f"{name} is dated in the future", reference="evidence-stale")
    if policy.max_age and age.total_seconds() > policy.max_age:
        raise Refused(f"{name} is older than {duration(policy.max_age)}", reference="evidence-stale")
    if facts["result"] == "FAILED":
        raise Refused(f"{name} says that the drill failed", reference="evidence-of-failure")
    if facts["missed"]:
        raise Refused(f"{name} says that the drill missed a target", reference="drill-target-missed")
    if LEVELS.index(facts["level"]) < LEVELS.index(policy.level):
        raise Refused(f"{name} is from a drill at the lower level {facts['level']}", reference="evidence-level-too-low")


def audit_store(location: StoreLocation, policy: AuditPolicy, name: str = "") -> list[AuditResult]:
    """Judge the statement of this name, or all statements, by cluster and time. Raises Unavailable."""
    try:
        store = open_store(location, None)
        names = [name] if name else sorted(entry.name for entry in store.entries() if entry.name.endswith(SUFFIX))
        with ThreadPoolExecutor(max(2, store.parallel_requests)) as pool:
            return list(pool.map(lambda file_name: audit_stored(store, file_name, policy), names))
    except StoreTrouble as error:
        raise Unavailable(str(error), reference="store-failed") from error


def audit_stored(store: Store, name: str, policy: AuditPolicy) -> AuditResult:
    """Judge one statement in a store. Raises StoreTrouble if the store does not answer, and Unavailable."""
    if not name.endswith(SUFFIX):
        return AuditResult(name, {}, Refused(f"{name} does not end in {SUFFIX}", reference="evidence-invalid"))
    try:
        data = _read(store, name)
        signature = _read(store, f"{name}.sig") if policy.allowed_signers else b""
    except StoreTrouble as error:
        if error.reason in ("unreachable", "server-error"):
            raise
        return AuditResult(name, {}, Refused(str(error), reference="store-failed"))
    if not data:
        return AuditResult(name, {}, Refused(f"{name} is missing, empty or too large", reference="evidence-invalid"))
    return audit(name, data, signature, policy)


def _read(store: Store, name: str) -> bytes:
    """Return b"" for a missing or oversized file: one such file must not hide the other evidence."""
    data = b""
    try:
        for piece in store.read(name):
            data += piece
            if len(data) > MAX_BYTES:
                return b""
    except NotThere:
        return b""
    return data


def _describe_verdict(result: AuditResult) -> str:
    if result.refusal:
        return " ".join([f"NOT PROVEN [{result.refusal.reference}]", *result.facts.get("failed", ())])
    return RESULTS[result.facts["result"]] if result.facts["signer"] else "unknown without --allowed-signers"


def format_table(results: Sequence[AuditResult]) -> str:
    """Return one line for each statement."""
    rows = [["EVIDENCE", "LEVEL", "DATA AGE", "RECOVERY", "SIGNED BY", "RESULT"]]
    for result in results:
        facts = result.facts
        cells = ["-", "-", "-", "-"]
        if facts:
            cells = [
                facts["level"],
                *(format_seconds(facts[key]) for key in FIGURE_KEYS),
                facts["signer"] or "NOT CHECKED",
            ]
        rows.append([printable(cell) for cell in (result.name, *cells, _describe_verdict(result))])
    return "\n".join(columns(rows)) if results else "there is no evidence of a drill"
