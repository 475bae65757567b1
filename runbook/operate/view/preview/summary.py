"""The preview that a person can review: the snapshot, the steps with their hosts and undo, the outage, the digest.

At most 60 lines for three hosts. ``text`` has every command and every script; the digest covers them all.
"""

from collections.abc import Collection, Iterator

from runbook.base.layout import Screen
from runbook.base.text import columns, listed, plural, printable, visible
from runbook.operate.outline import RunOutline, StepOutline, outline_run
from runbook.operate.view.preview import custom_steps, fresh_hosts, repair
from runbook.operate.view.preview.document import OUTAGE_EFFECTS, list_drop_ins
from runbook.operate.view.preview.estimate import UNKNOWN
from runbook.operate.view.preview.never_restored import never_restored
from runbook.operate.view.preview.previewed_run import PreviewedRun
from runbook.operate.view.preview.text import PreviewChecks, format_head, phase_headings
from runbook.plan import data_directories
from runbook.plan.login_options import effective_login
from runbook.plan.plan import Plan
from runbook.plan.step import Phase, Scope, Target

PHASES = {
    Phase.PREPARE: "PREPARE: nothing is stopped yet",
    Phase.OUTAGE: "OUTAGE: the API is down; there is a barrier after each step",
    Phase.VERIFY: "VERIFY: the restored cluster serves",
}
BARRIER = "--- barrier: every host must be done first ---"
NO_UNDO = "nothing to undo"
PAGE_ROWS = 60
MAX_NAMED_WORKERS = 3


def render(
    run: PreviewedRun,
    *,
    note: str = "",
    checked: PreviewChecks | None = None,
    estimate: str = UNKNOWN,
) -> str:
    """Return the short preview; its last line is ``digest: <64 hex>``. Parameters as for the whole preview."""
    plan = run.plan
    outline = outline_run(plan, run.inputs, run.procedure)
    verdict = checked.opening_lines() if checked else []
    screen = Screen.current()
    notes = [
        *_describe_impact(plan, estimate),
        "",
        f"{_describe_kept(plan)} If a step fails, type `runbook resume` or `runbook rollback`.",
        "--commands shows every command. --scripts also shows every script and read-only command.",
        "",
    ]
    lines = [
        *verdict,
        *format_head(outline, note, checked),
        "",
        *(row for line in _format_hosts(outline) for row in screen.wrap(line)),
        *_format_steps(outline, screen, run.procedure.list_idle_steps(checked.plan if checked else plan)),
        *_format_custom_steps(plan, screen),
        "",
        *(row for line in notes for row in screen.wrap(line)),
        *(checked.closing_lines() if checked else []),
        f"digest: {run.digest}",
    ]
    if len(lines) > PAGE_ROWS and not screen.columns:  # findings are never left out; wrapped text needs its paragraphs
        lines = [line for line in lines if line]
    return visible("\n".join(lines))


def _describe_impact(plan: Plan, estimate: str) -> list[str]:
    if plan.repair:
        return [f"During the {plan.repair[0].noun}:", *(f"  - {line}" for line in repair.describe_impact(plan))]
    lines = []
    if not plan.fresh_hosts:
        lines += [f"Time: {estimate}.", "During the outage:", *(f"  - {line}" for line in OUTAGE_EFFECTS)]
    lines.append("A snapshot never restores:")
    lines += [f"  - {line}" for line in never_restored(fresh=bool(plan.fresh_hosts))]
    return lines


def _describe_kept(plan: Plan) -> str:
    if plan.repair:
        return repair.describe_kept_files(plan)
    return fresh_hosts.KEPT if plan.fresh_hosts else "The old data is kept until `runbook finish`."


def _format_custom_steps(plan: Plan, screen: Screen) -> Iterator[str]:
    for line in custom_steps.format_briefly(plan):
        yield from screen.wrap(line)


def _format_hosts(outline: RunOutline) -> list[str]:
    plan = outline.plan
    rows = [
        (node.name, f"{effective_login(node).user}@{node.host}", " ".join(node.peer_urls) or "API server")
        for node in plan.nodes
    ]
    for worker in plan.workers[:MAX_NAMED_WORKERS]:
        rows.append((worker.name, f"{worker.ssh.user}@{worker.host}", "worker"))
    if further_workers := len(plan.workers[MAX_NAMED_WORKERS:]):
        rows.append((f"and {further_workers} more", "", "--commands names all workers"))
    return [*columns([tuple(map(printable, row)) for row in rows], "  "), *_remark_on_hosts(outline)]


def _remark_on_hosts(outline: RunOutline) -> Iterator[str]:
    plan = outline.plan
    if absent := outline.inputs.absent:
        later = "" if plan.repair else ": when the node is back, type `runbook resume` to run the steps there"
        yield f"  without {', '.join(absent)}{later}"
    if plan.uses_new_directory:
        directories = {data_directories.restored_data_dir(Target(plan, outline.inputs, node)) for node in plan.members}
        yield f"  the data moves to {listed(sorted(directories))}; etcd.yaml is edited; a file blocks the old path"
    when = "while a member is stopped" if plan.repair else "during the outage"
    drop_ins = list_drop_ins(plan)
    yield from (f"  {when}, this file keeps a unit stopped: {path}" for path in drop_ins)
    if drop_ins and plan.repair:
        yield "  the repair may edit the files of etcd's unit; --check names them"
    if plan.fresh_hosts:
        yield from (f"  writes {line}" for line in fresh_hosts.list_written_files(plan))


def _format_steps(outline: RunOutline, screen: Screen, idle_steps: Collection[str]) -> Iterator[str]:
    rows = []
    parts = [part for part in outline.steps if part.step.id() not in idle_steps]
    for number, part in enumerate(parts, start=1):
        changes = part.step.describe_changes() if part.hosts else "nothing"
        rows.append((f"{number:2}", part.step.name(), describe_hosts(outline, part), changes, _describe_undo(part)))
    heading, *row_lines = screen.table([("", "step", "on", "what changes", "undo"), *rows], "  ")
    previous_phase: Phase | None = None
    for part, lines in zip(parts, row_lines, strict=True):
        if part.step.phase is not previous_phase:
            phase = f"  {phase_headings(outline.plan, PHASES)[part.step.phase]}"
            phase_with_barrier = [f"{phase}  {BARRIER}"]
            if previous_phase is None:
                yield from ("", *heading, phase)
            elif screen.count_rows(phase_with_barrier) == 1:
                yield from phase_with_barrier
            else:
                yield from (f"  {BARRIER}", phase)
        yield from lines
        previous_phase = part.step.phase


def describe_hosts(outline: RunOutline, step_outline: StepOutline) -> str:
    """Return the hosts of a step in a few words. A step acts on all workers, or on none."""
    plan = outline.plan
    workers = {worker.name for worker in plan.workers}
    names = [name for name in step_outline.hosts if name not in workers]
    everyone = [node.name for node in plan.nodes if node.name not in outline.inputs.absent]
    groups = []
    if names:
        groups.append("all nodes" if names == everyone and len(names) > 1 else listed(names))
    if len(names) < len(step_outline.hosts):
        groups.append(plural(len(workers), "worker"))
    return " and ".join(groups) or "no host"


def _describe_undo(step_outline: StepOutline) -> str:
    if step_outline.step.on is Scope.PLAN and any(part.do for part in step_outline.hosts.values()):
        return "your undo command" if any(part.undo for part in step_outline.hosts.values()) else "NO UNDO"
    if step_outline.step.remains_after_rollback:
        return "NO UNDO"
    return step_outline.step.undo_short or NO_UNDO
