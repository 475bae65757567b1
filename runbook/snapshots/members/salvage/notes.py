"""Say what a salvage has found, what it lacks, what it has changed, and what cannot be known."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from runbook.base.text import list_first_few, listed, plural, revisions
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.programs.kubernetes import PLACEHOLDER
from runbook.plan.kinds import CONSTANTLY_WRITTEN
from runbook.plan.recovery_report import RecoveryReport
from runbook.snapshots.etcd_files.objects.editing import FORMER_POLICY
from runbook.snapshots.etcd_files.wal.writes import printable_key
from runbook.snapshots.members.recovery.note_texts import printable_names
from runbook.snapshots.members.salvage.database import DatabaseRemains
from runbook.snapshots.members.salvage.log import LogRemains
from runbook.snapshots.members.salvage.objects import LEADER_ANNOTATION
from runbook.snapshots.members.salvage.protection import LOST_OWNERS, DeletionProtection
from runbook.snapshots.members.salvage.spans import ENDLESS, Span
from runbook.snapshots.members.salvage.survivors import Survivors

SWITCH_OFF = (
    "before the run, add -garbagecollector,-persistentvolume-binder,-podgc to --controllers of "
    "kube-controller-manager, until you have checked them"
)
_MAX_SHOWN = 8
_MAX_LISTED = 5000
"""Names or pages in one note's data, which every host gets with the journal."""
_COMPARE = "compare the cluster with your manifests, and apply what is missing"
_LISTS = {
    "missing": (
        "missing, unless they were deleted",
        "create them again; a lost Namespace or CRD gets its objects back that way",
    ),
    "stale": (
        "restored, but perhaps outdated, damaged or deleted since",
        "check each of them, above all Secrets and bindings",
    ),
    "retained": (
        "volumes that are set to Retain, because they or their claims are missing or in doubt",
        "create a lost claim with spec.volumeName, and remove spec.claimRef.uid from its volume; a StatefulSet may "
        f"create an empty claim first. The annotation {FORMER_POLICY} has the former policy",
    ),
    "orphaned": (
        "detached from a missing owner, so that Kubernetes does not delete them",
        f"create their owners again, or delete them. The annotation {LOST_OWNERS} has the references",
    ),
    "placeholder": (
        "missing, and replaced by a placeholder, so that their pods or tokens stay",
        "such a Node is cordoned: give it its labels and taints again, check its pod network, uncordon it, and remove "
        f"its annotation {PLACEHOLDER}",
    ),
    "endpoints": (
        "Endpoints of a missing Service, annotated so that Kubernetes does not delete them",
        f"create the Service again, and then remove the annotation {LEADER_ANNOTATION}",
    ),
    "unprotected": (
        "not protected, because runbook lacks a key or does not know the kind; Kubernetes deletes those whose owner, "
        "Node or claim is missing",
        SWITCH_OFF,
    ),
}
"""What the notes that name objects say, and their advice."""


def add_notes(
    report: RecoveryReport,
    remains: DatabaseRemains,
    log: LogRemains,
    survivors: Survivors,
    protection: DeletionProtection,
) -> None:
    """Add all notes, and the listing."""
    _note_overview(report, remains, log, survivors)
    if survivors.lost:
        where = listed(map(_describe_span, survivors.lost))
        if survivors.lost[_MAX_SHOWN:]:
            overall = Span(survivors.lost[0].low, survivors.lost[-1].high)
            where = f"{len(survivors.lost)} ranges within {_describe_span(overall)}"
        saw = f"objects that were last written in {where} may be missing"
        spans = [[low, None if high == ENDLESS else high] for low, high in survivors.lost]
        report.add_note("lost-revisions", f"{saw}; only those that others need can be named", _COMPARE, spans=spans)
    if survivors.stale_below:
        below = min(survivors.stale_below, report.revision + 1)
        which = "any object" if below > report.revision else f"any object with a resourceVersion below {below}"
        saw = f"some writes are in neither the database nor the log: {which} may be outdated, or deleted since"
        report.add_note("lost-writes", saw, "repeat your last changes and deletions", below=below)
    if survivors.unlocated:
        saw = "the database has damage that cannot be located: any older object may be missing, wrong, or back"
        report.add_note("unlocated", saw, _COMPARE)
    absent = (key for key in protection.absent if key not in survivors.deleted)
    _note_objects(report, "missing", [*survivors.missing, *absent], protection.lost_owners)
    _note_kubeadm_objects(report, protection)
    _note_objects(report, "stale", survivors.stale)
    _note_objects(report, "retained", protection.retained)
    _note_objects(report, "orphaned", protection.orphans)
    _note_objects(report, "placeholder", protection.placeholders)
    _note_objects(report, "endpoints", protection.endpoints)
    _note_objects(report, "unprotected", [*protection.undecoded, *protection.exposed])
    unverified = sum(not survivor.is_verified for survivor in survivors.live.values())
    saw = "it cannot be known whether the log has lost its end"
    if unverified:
        saw += f", or whether damage without a trace has changed any of {plural(unverified, 'key')} that the log lacks"
    do = "pause operators and GitOps tools that delete what has no object; a kubelet stops a pod whose object is lost"
    report.add_note("unknowable", saw, do, unverified=unverified)
    report.listing = list(format_listing(report.notes))
    for note in report.notes:
        for name in note["data"].keys() & {"names", "pages"}:
            note["data"][name] = note["data"][name][:_MAX_LISTED]


def _note_overview(report: RecoveryReport, remains: DatabaseRemains, log: LogRemains, survivors: Survivors) -> None:
    database = "shows no damage" if remains.is_whole else "is damaged"
    pages = remains.damaged_pages
    if pages[_MAX_SHOWN:]:
        database += f" at {len(pages)} pages"
    elif pages:
        database += f" at {'pages' if pages[1:] else 'page'} {listed(pages)}"
    logged = f"has the entries {log.first} to {log.last}" if log.last else "has no readable entry"
    if log.lost:
        logged += f", without {log.lost} of them"
    for file, offset in log.damage.items():
        logged += f", and damage from byte {offset} of {file}"
    saw = (
        f"salvaged {plural(len(survivors.live), 'key')} from {report.member}, "
        f"{survivors.from_log} of them from the log; "
        f"others may be lost. The database {database}. The log {logged}"
    )
    do = "no action needed: the run sets the damaged files aside, and `runbook finish` keeps them"
    figures = {"keys": len(survivors.live), "from_log": survivors.from_log, "pages": pages, "page_count": len(pages)}
    report.add_note("salvaged", saw, do, revision=report.revision, lost_entries=log.lost, **figures)


def _note_kubeadm_objects(report: RecoveryReport, protection: DeletionProtection) -> None:
    lost, tasks = [], []
    for phase in protection.missing_kubeadm_phases:
        lost += (phase_objects := printable_names(f"{ETCD_PREFIX}{key}".encode() for key in phase.keys))
        tasks.append(
            {
                "why": f"on the control plane, create {listed(phase_objects)} again; {phase.remark}",
                "command": phase.command,
            }
        )
    if tasks:
        do = f"after the run, on the control plane: {'; '.join(task['command'] for task in tasks)}"
        report.add_note(
            "kubeadm",
            f"missing, and only kubeadm creates them: {list_first_few(lost, _MAX_SHOWN)}",
            do,
            names=lost,
            tasks=tasks,
        )


def _note_objects(report: RecoveryReport, note_id: str, keys: Iterable[bytes], more: Iterable[str] = ()) -> None:
    all_names = {*printable_names(keys), *(printable_key(name.encode(errors="replace")) for name in more)}
    if ordered := sorted(all_names, key=lambda name: (name.partition("/")[0] in ("pods", *CONSTANTLY_WRITTEN), name)):
        summary, do = _LISTS[note_id]
        if ordered[_MAX_SHOWN:]:
            do += ". `runbook preview --check --output json` has more names"
        report.add_note(
            note_id, f"{summary}: {list_first_few(ordered, _MAX_SHOWN)}", do, count=len(ordered), names=ordered
        )


def _describe_span(span: Span) -> str:
    return f"revision {span.low} or later" if span.high == ENDLESS else revisions(*span)


def format_listing(notes: Iterable[Mapping[str, Any]]) -> Iterator[str]:
    """Yield a salvage's notes as a text, with one line for each object, damaged page, and range of lost revisions."""
    for note in notes:
        note_id, data = note["id"], note["data"]
        saw, do = _LISTS.get(note_id, (note["saw"], note["do"]))
        rows = [f"{note_id}  {name}" for name in data.get("names", ())]
        rows += [f"damaged  page {page}" for page in data.get("pages", ())]
        rows += [f"{note_id}  {_describe_span(Span(low, high or ENDLESS))}" for low, high in data.get("spans", ())]
        yield from (f"# {saw}", f"# To do: {do}", *rows)
        if (rest := data.get("count", data.get("page_count", 0)) - len(rows)) > 0:
            yield f"# {rest} more are not listed"
