"""``run --approve``: what a digest covers, and whether it is that of this run.

The offline digest covers the plan, the steps, and the content of a file on this machine. Where only a connection shows
the content, the digest of ``preview --check`` covers that too, and can be compared only once the source has been read.
That digest also records if no cluster served, or no host had data. There are few such records, so all are tried.
"""

import sys
from dataclasses import replace
from datetime import UTC, datetime

from runbook.base.errors import NextStep, RepeatCommand, UsageError
from runbook.base.pasting import format_command
from runbook.hosts.connecting import host_connector
from runbook.operate.planning.digest import adds_content, extend_digest
from runbook.operate.planning.preflight import require_login_files
from runbook.operate.planning.prepare import PreparedRun
from runbook.operate.planning.run_inputs import fill_in_checksums, stored_file_sha256
from runbook.operate.registry import extension_of
from runbook.operate.view.progress import waiting
from runbook.plan.command_lines import preview_command
from runbook.plan.plan import Plan, RestorePlan, Snapshot
from runbook.plan.recovery_url import parse_deleted_object
from runbook.plan.snapshot_url import parse_reference
from runbook.plan.stakes import DataState, OldData, ServiceLevel, Stakes
from runbook.plan.step import RunInputs
from runbook.plan.times import parse_time
from runbook.plan.transport import READ_ONLY_CLAIM

NO_DATA = "no-data"
SHORT_OF_SERVING = (ServiceLevel.DOWN, ServiceLevel.ETCD, ServiceLevel.NO_API)
POSSIBLE_RECORDS: tuple[tuple[str, ...], ...] = (
    (),
    (NO_DATA,),
    *((service,) for service in SHORT_OF_SERVING),
    *((service, NO_DATA) for service in SHORT_OF_SERVING),
)


def needs_connection(plan: Plan, inputs: RunInputs) -> bool:
    """Return True if the offline digest does not cover the content of the plan's source."""
    if not isinstance(plan, RestorePlan):
        return extension_of(plan).reads_source_first
    source = plan.snapshot
    if source.recovery:
        return True
    return bool(source.node or source.store) and not (source.sha256 or inputs.stored_sha256)


def with_content_digest(prepared: PreparedRun, fetched_plan: Plan, snapshot_sha256: str) -> PreparedRun:
    """Return the restore with a digest that covers what a connection has shown.

    ``fetched_plan`` has the source at hand.
    """
    if not needs_connection(prepared.plan, prepared.inputs):
        return prepared
    content_sha256 = extension_of(fetched_plan).hash_content(fetched_plan) or snapshot_sha256
    if isinstance(fetched_plan, RestorePlan) and fetched_plan.snapshot.recovery_report:
        content_sha256 = fetched_plan.snapshot.recovery_report.objects_sha256 or snapshot_sha256
    return replace(prepared, inputs=replace(prepared.inputs, content_sha256=content_sha256))


def with_cluster_digest(prepared: PreparedRun, stakes: Stakes) -> PreparedRun:
    """Return the restore with a digest that records if no cluster serves, or no host has data."""
    lacking: list[str] = []
    if stakes.service in SHORT_OF_SERVING:
        lacking.append(stakes.service)
    states = {stakes.old_data[host].state if host in stakes.old_data else None for host in stakes.hosts}
    if states == {DataState.NONE}:
        lacking.append(NO_DATA)
    return replace(prepared, inputs=replace(prepared.inputs, missing_at_preview=tuple(lacking)))


def require_nothing_appeared(prepared: PreparedRun, stakes: Stakes) -> None:
    """Raise UsageError if there is a serving cluster or data, although the approved preview saw none."""
    lacking = prepared.inputs.missing_at_preview
    service = next((service for service in SHORT_OF_SERVING if service in lacking), None)
    old_data = dict.fromkeys(stakes.hosts, OldData(DataState.NONE)) if NO_DATA in lacking else {}
    if appeared := stakes.find_appeared(Stakes(service=service, old_data=old_data)):
        changes = " ".join(change.text for change in appeared)
        raise UsageError(
            f"--approve {prepared.approved_digest}: more is at stake than in the preview. {changes}",
            reference="digest-differs",
            facts="nothing was changed",
            meaning="the restore may not be needed any more, and would discard the data that the cluster has now",
            next=(preview_command(prepared.plan, "shows what you would lose now"),),
        )


def _find_record(approved_digest: str, offline_digest: str, content_sha256: str) -> tuple[str, ...] | None:
    """Return what the digest records of the cluster; None if it is not of these steps and this content."""
    for record in POSSIBLE_RECORDS:
        if extend_digest(offline_digest, content_sha256, record) == approved_digest:
            return record
    return None


def require_approved_steps(prepared: PreparedRun, approved_digest: str) -> PreparedRun:
    """Compare all that needs no connection, and return the restore with its approval. Raises UsageError."""
    source = prepared.plan.snapshot if isinstance(prepared.plan, RestorePlan) else None
    if source and source.is_salvaged:
        raise UsageError(
            f"--approve {approved_digest}: a digest cannot approve a salvage, "
            "because the digest does not cover what the damaged disk has lost",
            reference="snapshot-not-pinned",
            facts="nothing was changed",
            meaning="a person must read which objects are missing, and confirm the restore on a terminal",
            next=(RepeatCommand.changing({"--approve": None}, "shows what is missing, and asks you to confirm"),),
        )
    offline_digest = prepared.digest
    is_content_uncovered = needs_connection(prepared.plan, prepared.inputs)
    if is_content_uncovered and adds_content(approved_digest, offline_digest):
        return replace(prepared, approved_digest=approved_digest)
    if record := _find_record(approved_digest, offline_digest, ""):
        return replace(
            prepared, approved_digest=approved_digest, inputs=replace(prepared.inputs, missing_at_preview=record)
        )
    if approved_digest != offline_digest:
        digest_hint = "" if is_content_uncovered else f", which is {offline_digest}"
        raise UsageError(
            f"--approve {approved_digest}: this is not the current digest{digest_hint}",
            reference="digest-differs",
            facts="nothing was changed",
            meaning="the plan, snapshot, runbook version or excluded nodes changed since the preview",
            next=(_preview_advice(prepared),),
        )
    if source and _can_change_over_time(source):
        raise _not_pinned_error(prepared, source, approved_digest)
    if is_content_uncovered:
        warning = "warning: the source's content was not approved, because this digest was made without reading it"
        waiting.say(sys.stderr, f"{warning}; the digest of `runbook preview --check` covers the content")
    return replace(prepared, approved_digest=approved_digest)


def require_approved_content(prepared: PreparedRun, fetched_plan: Plan) -> PreparedRun:
    """Return the restore, bound to the approved content. Raises UsageError for other content, and Refused."""
    if not (approved_digest := prepared.approved_digest):
        return prepared
    if prepared.inputs.stored_sha256 and prepared.inputs.stored_sha256 != stored_file_sha256(
        prepared.plan.as_restore.snapshot
    ):
        raise _content_differs_error(prepared, approved_digest)
    digest_without_content = prepared.digest
    if approved_digest == digest_without_content:
        return prepared
    require_login_files(fetched_plan, prepared.inputs)
    inputs = fill_in_checksums(fetched_plan, prepared.inputs, host_connector(fetched_plan, READ_ONLY_CLAIM))
    prepared = with_content_digest(replace(prepared, inputs=inputs), fetched_plan, inputs.sha256)
    record = _find_record(approved_digest, digest_without_content, prepared.inputs.content_sha256)
    if record is None:
        raise _content_differs_error(prepared, approved_digest)
    return replace(prepared, inputs=replace(prepared.inputs, missing_at_preview=record))


def _can_change_over_time(source: Snapshot) -> bool:
    """Return True if the source is meant to give other data as time passes."""
    if not source.recovery:
        return bool(source.store) and not source.sha256 and not parse_reference(source.source).name
    until = source.recovery.until
    if until.isdecimal():
        return False
    if not until or parse_deleted_object(until):  # the object may be deleted once more
        return True
    return parse_time(until) > datetime.now(UTC) or bool(source.base and _can_change_over_time(source.base))


def _preview_advice(prepared: PreparedRun) -> NextStep:
    note = "read the new preview, then approve its digest"
    return preview_command(prepared.plan, note, check=needs_connection(prepared.plan, prepared.inputs))


def _not_pinned_error(prepared: PreparedRun, source: Snapshot, approved_digest: str) -> UsageError:
    advice = [_preview_advice(prepared)]
    reason = "the log may end at a different revision later"
    if not source.recovery:
        reason = "spec.snapshot.from may select a different snapshot later"
        pinning_note = f"after setting spec.snapshot.from to {source.display_name}, or spec.snapshot.sha256"
        advice.append(NextStep(format_command(t"runbook validate {prepared.plan.file}"), pinning_note))
    return UsageError(
        f"--approve {approved_digest}: the digest of an offline preview cannot approve this snapshot: {reason}",
        reference="snapshot-not-pinned",
        facts="nothing was changed",
        meaning="the run might restore data that nobody has previewed",
        next=advice,
    )


def _content_differs_error(prepared: PreparedRun, approved_digest: str) -> UsageError:
    return UsageError(
        f"--approve {approved_digest}: the source's content has changed since the preview",
        reference="digest-differs",
        facts="nothing was changed",
        meaning="the plan and its steps are as approved, but the source was rewritten, or now selects different data",
        next=(_preview_advice(prepared),),
    )
