"""What was lost by a run: changes since the snapshot, or changes that a rollback discarded."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from runbook.base.plain_data import to_plain
from runbook.base.state_directory import state_path
from runbook.engine.runs import migrations
from runbook.engine.runs.entries import CheckResult
from runbook.engine.runs.run_history import RECOVERED, RunHistory
from runbook.operate import journalled_stakes
from runbook.operate.advice.outage import may_have_second_cluster
from runbook.operate.before_the_run import hosts_with_other_data
from runbook.operate.view.preview.closing_rows import find_revision
from runbook.plan import check_ids
from runbook.plan.edits import NO_EDITS
from runbook.plan.finding import Finding, Severity
from runbook.plan.generation import OLD_DATA
from runbook.plan.observations import find_loss_finding
from runbook.plan.plan import NewerCopy
from runbook.plan.repair_order import nodes_discarding_writes
from runbook.plan.run_status import ENDED_STATES, UNFINISHED_ROLLBACK, RunStatus
from runbook.plan.stakes import Stakes
from runbook.plan.states import FINISHED
from runbook.plan.step import Effect
from runbook.snapshots.comparison.amount import (
    Counted,
    LossAmount,
    PartlyCounted,
    Uncounted,
    add_gaps,
    describe_gap,
    objects_found,
)
from runbook.snapshots.comparison.changes import VERBS
from runbook.snapshots.comparison.count import (
    CountedObjects,
    LossCount,
    OtherCluster,
    name_loss_list,
    parse_newer_copies,
)
from runbook.snapshots.comparison.hazards import ACCESS_BACK, ACCESS_CHANGED, HAZARDS, JOBS_RUN_AGAIN, parse_hazards
from runbook.snapshots.comparison.protection.remaining import apply_edits
from runbook.snapshots.comparison.summary import MAX_NAMES
from runbook.snapshots.sources import newer_copies

SINCE_SNAPSHOT = "since-snapshot"
"""All changes after the snapshot are lost."""
SINCE_RESTORE = "since-restore"
"""All changes to the restored cluster are lost."""
NOTHING = "nothing"
OPEN = "open"
"""What is lost is not decided yet."""
REPAIR = "repair"
"""The run keeps the cluster's data. A member that it drops may have had other writes, which nobody counts."""
_NOTES_ABOUT_THE_LOG = ("verified", "majority", "window", "kept")


@dataclass(frozen=True)
class RunLoss:
    """The loss that the result, `status`, the status page and the report show. Times are RFC 3339, "" if unknown."""

    what: str
    count: LossCount = field(default_factory=LossCount)
    """The changes since the snapshot: from the old data if it is ``final``, else as the first checks saw them."""
    final: bool = False
    estimate: bool = False
    """The final count is still to come."""
    accepted: Stakes = field(default_factory=Stakes)
    discarded: LossCount | None = None
    """The count of the newest rollback."""
    taken: str = ""
    """The snapshot's time; only its file's date if it is ``dated``."""
    dated: bool = False
    revision: int | None = None
    """That of a snapshot which was built from a log."""
    salvaged: bool = False
    newer_copies: tuple[NewerCopy, ...] = ()
    served_from: str = ""
    served_to: str = ""
    """The time in which the discarded changes were made."""
    why_open: str = ""
    """With ``OPEN``: why no prediction is possible; "" if the restore is on its way, so that ``count`` predicts it."""
    dropped: tuple[str, ...] = ()
    """The members whose own data a repair gives up."""
    warned_of: tuple[str, ...] = ()
    """Those of them that may have had writes of their own, by the checks or by the plan."""
    other_data_dirs: tuple[str, ...] = ()
    """The data directories, with their hosts, to which a repair switches etcd. Nobody has compared them."""

    @property
    def newest_count(self) -> LossCount:
        """The count of the newest rollback, or else that of the restore."""
        return self.discarded or self.count

    def document(self) -> dict[str, Any]:
        """Return the form for programs. With the old data back, the rollback's count takes the restore's place."""
        document = {
            "what": self.what,
            "taken": self.taken,
            **_count_document(self.count, final=self.final),
            "beside": list(map(_cluster_document, self.count.other_clusters)),
            "access": _access_document(self.count),
            "from": self.served_from,
            "to": self.served_to,
        }
        if self.revision is not None:
            document["revision"] = self.revision
        if self.what == REPAIR:
            document |= {"dropped": list(self.dropped), "warned_of": list(self.warned_of)}
        optional = {
            "newer_copies": to_plain(self.newer_copies),
            "salvaged": self.salvaged,
            "doubt": self.count.why_too_high,
            "dated": self.dated,
            "estimate": self.estimate,
            "accepted": self.accepted.loss.to_figures() if self.accepted.loss else None,
        }
        document |= {key: value for key, value in optional.items() if value}
        if self.discarded:
            document["discarded"] = _count_document(self.discarded, final=True)
            if self.what == SINCE_RESTORE:
                document |= document["discarded"]
        return document


def _count_document(count: LossCount, *, final: bool) -> dict[str, Any]:
    objects = objects_found(count.amount)
    namespaces = None
    if objects and count.namespaces is not None:
        namespaces = {name: loss.to_figures() for name, loss in count.namespaces.items()}
    return {
        **(objects.to_figures() if objects else dict.fromkeys(VERBS)),
        "namespaces": namespaces,
        "hazards": {hazard_id: to_plain(named) for hazard_id, named in count.hazards.items()},
        "at": count.counted_at,
        "final": final,
        "at_least": isinstance(count.amount, PartlyCounted),
        "why": describe_gap(count.amount),
        "list": count.listing_path,
        "saw": list(count.details),
    }


def _access_document(count: LossCount) -> dict[str, Any]:
    back, changed = (count.hazards.get(hazard.id, CountedObjects()) for hazard in (ACCESS_BACK, ACCESS_CHANGED))
    return {"count": back.count + changed.count, "names": [*back.names, *changed.names]}


def _cluster_document(cluster: OtherCluster) -> dict[str, Any]:
    document = {"hosts": list(cluster.hosts), "writes": cluster.writes, **to_plain(cluster.objects)}
    return document | ({"set_up": True} if cluster.was_set_up else {})


def predict_loss(findings: Sequence[Finding], at: str) -> RunLoss:
    """Return what a restore would lose, by the findings of a dry run at this time."""
    results = [finding for finding in findings if finding.check == check_ids.WHAT_IS_LOST]
    loss_finding = find_loss_finding(results)
    figures = loss_finding.data if loss_finding else {}
    count = replace(
        LossCount.from_stored(figures),
        hazards=parse_hazards(finding.data for finding in findings),
        details=tuple(finding.saw for finding in results),
        counted_at=at,
    )
    return RunLoss(
        what=OPEN,
        count=count,
        taken=str(figures.get("taken", "")),
        dated=bool(figures.get("dated")),
        revision=find_revision(results),
        salvaged=bool(figures.get("salvaged")),
        newer_copies=tuple(copy for finding in results for copy in parse_newer_copies(finding.data)),
    )


def find_run_loss(history: RunHistory) -> RunLoss:
    """Return what the run has lost, by the best count that its journal has."""
    newest = _list_newest_loss_results(history)
    figures = next((result.data for result in newest if result.data), {})
    copies = [copy for result in newest for copy in parse_newer_copies(result.data)]
    first = _first_count(history, figures, newest)
    final = history.loss is not None and _is_better(history.loss, first)
    count = _choose_count(history, first, final=final)
    amount = _complete_amount(history, count, copies, final=final)
    hazards = _gather_hazards(history, first, count, final=final)
    notes = [result.saw for result in newest if not final or _adds_to_final_count(result)]
    if final:  # otherwise, the findings of the checks name the hazards
        notes = [*_describe_hazards(hazards), *notes]
    found = objects_found(amount)
    has_writes = bool(found and (found.created or found.changed))
    what = _classify_loss(history)
    start, end = _find_serving_period(history) if what == SINCE_RESTORE else ("", "")
    dropped = tuple(dict.fromkeys(repair.target for repair in history.repairs if repair.changes_members))
    may_have_own_writes = hosts_with_other_data(history).union(nodes_discarding_writes(history.repairs))
    return RunLoss(
        what=what,
        count=replace(count, amount=amount, hazards=hazards, details=tuple(dict.fromkeys((*count.details, *notes)))),
        final=final,
        estimate=has_writes and not (history.loss or history.status in ENDED_STATES),
        accepted=journalled_stakes.accepted_stakes(history) or Stakes(),
        discarded=_count_of_rollback(history),
        taken=str(figures.get("taken", "")),
        dated=bool(figures.get("dated")),
        revision=history.header[RECOVERED].get("revision") if RECOVERED in history.header else None,
        salvaged=bool(figures.get("salvaged")),
        newer_copies=tuple(copies) if what in (SINCE_SNAPSHOT, OPEN) else (),
        served_from=start,
        served_to=end,
        why_open=_explain_open_loss(history) if what == OPEN else "",
        dropped=dropped,
        warned_of=tuple(sorted(may_have_own_writes & {*dropped})),
        other_data_dirs=tuple(
            f"{repair.other_data_dir} on {repair.target}" for repair in history.repairs if repair.other_data_dir
        ),
    )


def _list_newest_loss_results(history: RunHistory) -> list[CheckResult]:
    """Return the findings about the loss, from the last command that has journalled any."""
    results = [result for result in history.check_results if result.check == check_ids.WHAT_IS_LOST]
    return [result for result in results if result.epoch == results[-1].epoch]


def _choose_count(history: RunHistory, first: LossCount, *, final: bool) -> LossCount:
    """Return the ``final`` count from the old data on disk, or else the first one with what only the disk has shown."""
    on_disk = history.loss or LossCount()
    if final:
        return on_disk
    return replace(first, other_clusters=on_disk.other_clusters, listing_path=on_disk.listing_path)


def _complete_amount(history: RunHistory, count: LossCount, copies: Sequence[NewerCopy], *, final: bool) -> LossAmount:
    """Return the count's amount, with the writes that it could not see, or with the best reason for having none."""
    amount = add_gaps(count.amount, *_list_uncounted_writes(history, copies, final=final))
    if isinstance(amount, Uncounted):
        on_disk = history.loss or LossCount()
        return Uncounted(describe_gap(on_disk.amount) or amount.why)
    return amount


def _gather_hazards(
    history: RunHistory, first: LossCount, count: LossCount, *, final: bool
) -> dict[str, CountedObjects]:
    """Return the hazards that the counts and the other checks have named, and that the run's edits have left."""
    # What a count could not see may still be a hazard that the first checks have named.
    hazards = {**({} if isinstance(count.amount, Counted) else first.hazards), **count.hazards}
    hazards |= parse_hazards(result.data for result in history.check_results if result.check != check_ids.WHAT_IS_LOST)
    if JOBS_RUN_AGAIN.id in count.hazards and final:  # the count has seen what has happened since the checks
        hazards[JOBS_RUN_AGAIN.id] = count.hazards[JOBS_RUN_AGAIN.id]
    restore = history.before_rollbacks
    if restore.edits != NO_EDITS or restore.has_begun_to_replace_data:
        return apply_edits(hazards, restore.edits, restore.failed_transactions, is_corrected=not final)
    return hazards


def read_lost_objects(history: RunHistory) -> list[str]:
    """Return a line for each object that the newest restore or rollback has changed; none if this machine has no list.

    Only the run's own directory is read, because an adopted journal may name any path.
    """
    if not (history.set_aside_writes and history.set_aside_writes.listing_path):
        return []
    directory = state_path() / "runs" / history.run_id
    try:
        return (directory / name_loss_list(history.generation)).read_text(errors="replace").splitlines()
    except OSError:
        return []


def is_restore_under_way(history: RunHistory) -> bool:
    """Return True if the run is a restore that goes forward, and has not served the restored data yet."""
    if history.repairs or history.may_have_served or history.status in ENDED_STATES:
        return False
    return not _explain_open_loss(history)


def describe_writes_in(copies: Sequence[NewerCopy]) -> str:
    """Return the part of the loss that only these copies have; "" without any."""
    return newer_copies.describe_writes(to_plain(copies))


def _adds_to_final_count(result: CheckResult) -> bool:
    """Return True for a finding about the source that a reader of the loss needs."""
    if result.severity == Severity.OK and result.data.get("note") in _NOTES_ABOUT_THE_LOG:
        return False
    return "note" in result.data or "newer_copies" in result.data


def _first_count(history: RunHistory, figures: Mapping[str, Any], results: Sequence[CheckResult]) -> LossCount:
    """Return the count of the lost data that the first checks have made."""
    return replace(
        LossCount.from_stored(figures),
        hazards=parse_hazards(result.data for result in results),
        amount=migrations.read_loss_amount(history.header, figures),
        member=str(figures.get("compared_with", "")),
        counted_at=results[0].at if results else "",
    )


def _is_better(on_disk: LossCount, first: LossCount) -> bool:
    """Return True if the count from the old data on disk should be shown instead of the first checks' count.

    If the old data is gone, an etcd that the checks could still ask knows more, unless that etcd had started empty.
    """
    if not isinstance(on_disk.amount, Uncounted):
        return True
    asked_empty = any(first.member in cluster.hosts for cluster in on_disk.other_clusters)
    return not on_disk.failed and (isinstance(first.amount, Uncounted) or asked_empty)


def _list_uncounted_writes(history: RunHistory, copies: Sequence[NewerCopy], *, final: bool) -> list[str]:
    """Name the writes that the count itself cannot know of. The first checks have named the newer copies."""
    later = "" if final else "any writes between the first checks and the outage"
    again = (
        "the writes between the rollback and the return to the restored data" if _has_uncounted_return(history) else ""
    )
    outside = "any writes to the members outside the plan" if may_have_second_cluster(history) else ""
    return [later, again, outside, describe_writes_in(copies) if final else ""]


def _count_of_rollback(history: RunHistory) -> LossCount | None:
    count = history.set_aside_writes
    if history.generation.is_rollback and count and not isinstance(count.amount, Uncounted):
        count = correct_for_edits(count, history)
        return replace(count, details=(*count.details, *_describe_hazards(count.hazards)))
    return None


def correct_for_edits(count: LossCount, history: RunHistory) -> LossCount:
    """Return a count of the newest generation, with the hazards that remain after that generation's edits."""
    return replace(count, hazards=apply_edits(count.hazards, history.edits, history.failed_transactions))


def _describe_hazards(found: Mapping[str, CountedObjects]) -> list[str]:
    """Name the objects of each hazard that has a task. The report outlasts the tasks, which end with `finish`."""
    return [
        f"{hazard.label}: {hazard.row.format(found[hazard.id].format_names(MAX_NAMES))}"
        for hazard in reversed(HAZARDS.values())
        if hazard.task and hazard.id in found and found[hazard.id].count
    ]


def _has_uncounted_return(history: RunHistory) -> bool:
    """Return True if a return to the restored data has discarded writes that the result does not count.

    The result shows the count of only the newest rollback.
    """
    is_counted = _count_of_rollback(history) and len(history.earlier_generations) == 2
    return history.generation.is_rollback and history.generation.data_to_restore != OLD_DATA and not is_counted


def _classify_loss(history: RunHistory) -> str:
    if history.repairs:
        return REPAIR
    if history.is_on_fresh_hosts:  # there is no old data, whatever becomes of the run
        return SINCE_SNAPSHOT
    if history.status == RunStatus.ROLLED_BACK and not history.generation.is_rollback:
        if history.status_claimed_by_copy:
            return OPEN
        return SINCE_RESTORE if history.discarded_data_host else NOTHING
    swapped = history.steps.get(history.step_with_effect(Effect.REPLACES_DATA)) in FINISHED
    if history.is_outdated or not (swapped and history.may_have_served):
        return OPEN
    return SINCE_RESTORE if history.generation.data_to_restore == OLD_DATA else SINCE_SNAPSHOT


def _explain_open_loss(history: RunHistory) -> str:
    if history.is_outdated:
        return "another machine has taken the run over, and only that machine knows the result"
    if history.status == RunStatus.ROLLED_BACK:
        return "a copy of the journal says that the run was rolled back, but runbook has not checked that on the hosts"
    if history.status in UNFINISHED_ROLLBACK or history.generation.is_rollback:
        return "the rollback has not finished"
    return ""


def _find_serving_period(history: RunHistory) -> tuple[str, str]:
    """Return when the discarded data served: from the end of the last outage but one to the start of the last."""
    if len(history.outages) < 2:
        return "", ""
    *_, previous, last = history.outages
    if not previous.end:
        return "", ""
    return previous.end.isoformat(), last.start.isoformat()
