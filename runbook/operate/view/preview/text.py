"""The preview for people: hosts, steps, barriers, the outage, the undo, every command, the digest."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Protocol

from runbook import __version__
from runbook.base.ip_versions import with_port
from runbook.base.layout import Screen
from runbook.base.pasting import format_command, without_backticks
from runbook.base.shell import Script
from runbook.base.text import columns, duration, plural, printable, visible
from runbook.operate.outline import CheckOutline, RunOutline, StepOutline, list_questions, outline_run
from runbook.operate.registry import wording_of
from runbook.operate.view.preview import addresses, custom_steps, document, fresh_hosts, repair
from runbook.operate.view.preview.follow_up import describe_task, list_follow_up_tasks
from runbook.operate.view.preview.never_restored import never_restored
from runbook.operate.view.preview.previewed_run import PreviewedRun
from runbook.operate.view.preview.quoting import ScriptNames, action_line, merge_by_position
from runbook.plan.finding import Finding
from runbook.plan.ignoring import list_ignored_checks
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.services import API_SERVER
from runbook.plan.step import Action, Command, Effect, Phase, Probe, Scope
from runbook.plan.webhook import EVENTS, Webhook


class PreviewChecks(Protocol):
    """The result of the checks on the hosts, implemented in :mod:`runbook.operate.planning.preflight`."""

    @property
    def plan(self) -> Plan:
        """The plan as it was checked, with its snapshot or its objects."""

    @property
    def snapshot_sha256(self) -> str:
        """The snapshot's SHA-256, as just computed; "" if unknown."""

    @property
    def snapshot_location(self) -> str:
        """The location of the snapshot."""

    @property
    def were_hosts_asked(self) -> bool:
        """True if any host was asked."""

    @property
    def is_blocked(self) -> bool:
        """True if a finding blocks the run."""

    @property
    def findings(self) -> Sequence[Finding]:
        """All findings."""

    def opening_lines(self, *, include_passed: bool = True) -> list[str]:
        """Return the findings, for people. ``include_passed`` lists also the checks that passed."""

    def closing_lines(self, max_kinds: int = ...) -> list[str]:
        """Return what is at stake, the verdict and the next command. ``max_kinds``: rows for each effect on objects."""


PHASES = {
    Phase.PREPARE: "PREPARE: the old cluster is not changed, and keeps serving",
    Phase.OUTAGE: "OUTAGE: all hosts stop, swap their data, and start again",
    Phase.VERIFY: "VERIFY: the restored cluster serves, and is checked",
}
BARRIER = "═══ BARRIER ═══ no host continues until every host is done"
CONSENT = (
    "! From here on, the restored cluster accepts writes. A rollback after the start of this step discards them, "
    "and `runbook rollback` needs --discard-writes."
)
PLAN_CHECKS_NOTE = "shell commands from spec.verify.checks, run unchanged"
PAD = "    "


PLACEHOLDER_LEGEND = (
    "In the commands, $RUN is the run's ID, $HOLDER is the user and machine that run it, and <NAME> is a script."
)


def render(
    run: PreviewedRun,
    *,
    note: str = "",
    checked: PreviewChecks | None = None,
    appendix: bool = True,
) -> str:
    """Return the whole preview for people; its last line is ``digest: <64 hex>``.

    ``note`` is shown after the snapshot. ``checked`` is the result of the checks, if the hosts were asked. The
    ``appendix`` has all read-only commands and scripts.
    """
    plan = run.plan
    outline = outline_run(plan, run.inputs, run.procedure, with_all_workers=True)
    scripts = ScriptNames()
    lines = [
        *(checked.opening_lines() if checked else []),
        *format_head(outline, note, checked),
        "",
        f"  {PLACEHOLDER_LEGEND}",
        *_format_hosts(outline.plan, outline.inputs.absent),
        *_format_impact(plan),
        *_format_steps(outline, scripts),
        *custom_steps.format_definitions(plan),
        *_format_ending(outline, scripts),
    ]
    if appendix:
        lines += [*_format_read_only(outline, scripts), *_format_scripts(scripts)]
    lines.append("")
    if checked:
        lines += checked.closing_lines()
    lines.append(f"digest: {run.digest}")
    return visible("\n".join(lines))


def format_head(outline: RunOutline, note: str, checked: PreviewChecks | None) -> list[str]:
    """Return what is restored where, and whether the hosts were asked."""
    plan = outline.plan
    rows = [
        ("plan", f"{plan.name} ({plan.file})"),
        *([("ticket", printable(plan.ticket))] if plan.ticket else []),
        *(repair.list_repairs(plan) or _restore_rows(outline, note, checked)),
        *(("webhook", _describe_webhook(webhook)) for webhook in plan.notify),
        *(("ignores", printable(str(entry))) for entry in list_ignored_checks(plan, outline.inputs)),
        *addresses.describe_moves(plan),
        *addresses.describe_edited_files(plan),
        ("program", f"runbook {__version__}"),
    ]
    screen = Screen.current()
    return [
        *screen.wrap(format_title(outline, checked)),
        "",
        *(line for label, text in rows for line in screen.labelled(f"  {label}", text, 12)),
    ]


def format_title(outline: RunOutline, checked: PreviewChecks | None) -> str:
    """Return the preview's first sentences."""
    plan = outline.plan
    count = plural(len(plan.nodes), "host")
    absent = outline.inputs.absent
    if absent:
        count = f"{len(plan.nodes) - len(absent)} of {count}, without {', '.join(absent)}"
    if plan.fresh_hosts:
        purpose = "build a control plane from a snapshot and its bundle"
    elif plan.repair:
        purpose = wording_of(plan.repair).purpose
    else:
        purpose = "restore etcd from a snapshot"
    if checked and checked.were_hosts_asked:
        return f"PREVIEW: {purpose} on {count}. Nothing was changed."
    return f"PREVIEW: {purpose} on {count}. No host was contacted, and nothing was changed."


def phase_headings(plan: Plan, usual: Mapping[Phase, str]) -> Mapping[Phase, str]:
    """Return the headings of the phases; ``usual`` are those of an ordinary restore."""
    if plan.repair:
        wording = wording_of(plan.repair)
        return {
            Phase.PREPARE: f"PREPARE: {wording.while_preparing}",
            Phase.REPAIR: f"{plan.repair[0].noun.upper()}: the steps run one after the other",
            Phase.VERIFY: f"VERIFY: {wording.while_verifying}",
        }
    return fresh_hosts.PHASES if plan.fresh_hosts else usual


def _restore_rows(outline: RunOutline, note: str, checked: PreviewChecks | None) -> list[tuple[str, str]]:
    plan = outline.plan.as_restore
    cluster = outline.plan.as_restore.cluster
    checked_sha256 = checked.snapshot_sha256 if checked else ""
    bump = f"the revision is raised by {cluster.bump_revision}"
    if not cluster.bump_revision:
        bump = "the revision is not raised"
    if cluster.bump_may_grow:
        bump += " or more"
    marked = f"older revisions are {'' if cluster.mark_compacted else 'not '}marked as compacted"
    rows = [("snapshot", printable(plan.snapshot.source)), ("sha256", describe_checksum(outline, checked))]
    if note and not checked_sha256:
        rows.append(("", printable(note)))
    if plan.snapshot.node or plan.snapshot.needs_supply:
        rows.append(("", describe_fetching(plan)))
    rows.append(("cluster", f"token {cluster.token}; {bump}; {marked}"))
    if plan.fresh_hosts:
        rows += fresh_hosts.describe_changes(plan)
    return rows


def _describe_webhook(webhook: Webhook) -> str:
    """Return which events are posted, and where the URL is."""
    events = "all events" if webhook.on == EVENTS else ", ".join(webhook.on)
    more = (("headers", webhook.headers_from), ("routing key", webhook.routing_key_from))
    places = "".join(f", its {name} in {source.description}" for name, source in more if source)
    return printable(f"gets {events}; its URL is in {webhook.url_from.description}{places}")


def describe_checksum(outline: RunOutline, checked: PreviewChecks | None) -> str:
    """Return the snapshot's SHA-256 as the checks have seen it, else the one in the digest."""
    is_sha256_known = "$" not in outline.inputs.sha256
    if checked and checked.snapshot_sha256:
        sha256 = checked.snapshot_sha256
        place = checked.snapshot_location
        built = outline.plan.as_restore.snapshot.recovery
        if built:
            return f"{sha256}, of the snapshot that runbook built from the data {place}"
        return f"{sha256}, as found {place} just now"
    if outline.inputs.stored_sha256 and not outline.plan.as_restore.snapshot.recovery:
        return "not known before the file is unpacked; the digest covers the file as it is stored"
    unknown = "not known before the run, so the digest does not cover the snapshot's content"
    return outline.inputs.sha256 if is_sha256_known else unknown


def describe_fetching(plan: RestorePlan) -> str:
    """Describe how a snapshot on a node or in a store is fetched for the checks."""
    if plan.snapshot.is_salvaged:
        return "built on this machine from what can be read of a damaged disk; objects may be missing or stale"
    if plan.snapshot.recovery:
        return "built on this machine from a write-ahead log, in unnamed temporary files, then sent to the hosts"
    if plan.snapshot.store:
        return "downloaded, decrypted and checked on this machine, in an unnamed temporary file, then sent to the hosts"
    command = printable(format_command(t"cat {plan.snapshot.path}"))
    return f"read from {plan.snapshot.node} with `{command}`, and checked on this machine in an unnamed temporary file"


def _format_hosts(plan: Plan, absent: Sequence[str]) -> list[str]:
    rows = [("member", "host", "peer URLs", "client URLs", "data", "WAL")]
    for node in plan.members:
        ssh = f"{node.ssh.user}@{with_port(node.host, node.ssh.port)}"
        wal = node.paths.wal_dir or "in the data directory"
        rows.append((node.name, ssh, " ".join(node.peer_urls), " ".join(node.client_urls), node.paths.data_dir, wal))
    workers = [f"{worker.ssh.user}@{with_port(worker.host, worker.ssh.port)}" for worker in plan.workers]
    pending = "no step runs there"
    if not plan.repair:
        pending += " until a later `runbook resume`, and the digest does not cover these steps"
    api = [f"{node.name} ({node.ssh.user}@{with_port(node.host, node.ssh.port)})" for node in plan.api_only_hosts]
    lines = ["", "HOSTS", *columns(rows, "  ")]
    if api:
        lines.append(f"  API servers: {', '.join(api)}")
    if workers:
        lines.append(f"  workers: {', '.join(workers)}")
    if absent:
        lines.append(f"  without {', '.join(absent)}: {pending}")
    return lines


def _format_impact(plan: Plan) -> list[str]:
    if plan.repair:
        heading = f"DURING THE {plan.repair[0].noun.upper()}"
        return ["", heading, *(f"  - {line}" for line in repair.describe_impact(plan))]
    fresh = bool(plan.fresh_hosts)
    return [
        "",
        "FILES THAT EACH NODE GETS" if fresh else "DURING THE OUTAGE",
        *(f"  - {line}" for line in (fresh_hosts.list_written_files(plan) if fresh else document.OUTAGE_EFFECTS)),
        "",
        "WHAT A SNAPSHOT NEVER RESTORES",
        *(f"  - {line}" for line in never_restored(fresh=fresh)),
    ]


# The steps.


def _format_steps(outline: RunOutline, scripts: ScriptNames) -> list[str]:
    lines = ["", "STEPS, in this order"]
    previous_phase: Phase | None = None
    for number, step_outline in enumerate(outline.steps, start=1):
        phase = step_outline.step.phase
        if previous_phase is not None and (phase is not previous_phase or phase is Phase.OUTAGE):
            lines += ["", BARRIER]
        if phase is not previous_phase:
            lines += ["", f"── {phase_headings(outline.plan, PHASES)[phase]} ──"]
        if Effect.BEGINS_OUTAGE in step_outline.step.effects:
            parks = "removes the first manifest from a kubelet's directory"
            does = "stops the first unit" if outline.plan.runs_as.unit_of(API_SERVER) else parks
            lines += ["", f"▼▼▼ OUTAGE BEGINS when this step {does}"]
        lines += ["", *_format_step(number, step_outline, scripts)]
        if Effect.ENDS_OUTAGE in step_outline.step.effects:
            lines += ["", "▲▲▲ OUTAGE ENDS when the last API server is ready"]
        previous_phase = phase
    return lines


def _format_step(number: int, step_outline: StepOutline, scripts: ScriptNames) -> list[str]:
    is_custom = step_outline.step.on is Scope.PLAN
    hosts = (
        ", ".join(step_outline.hosts)
        or f"no host: {'its node is absent' if is_custom else 'the plan names no workers'}"
    )
    lines = [
        f"{number:2}. {step_outline.step.title()}",
        f"{PAD}[{step_outline.step.id()} · {step_outline.step.phase} · on {hosts}]",
    ]
    if not step_outline.hosts:
        return lines
    lines += _format_claims("may start when", [part.ready for part in step_outline.hosts.values()])
    if Effect.EXPOSES_DATA in step_outline.step.effects:
        lines.append(f"{PAD}{CONSENT}")
    lines += _format_actions("does", {host: part.do for host, part in step_outline.hosts.items()}, scripts)
    lines += _format_checks(step_outline.checks)
    lines += _format_claims("done when", [part.done for part in step_outline.hosts.values()])
    lines += _format_actions("only if needed", {host: part.mend for host, part in step_outline.hosts.items()}, scripts)
    lines += _format_claims("if not done, shows", [part.clue for part in step_outline.hosts.values()])
    undos = {host: part.undo for host, part in step_outline.hosts.items()}
    if step_outline.step.remains_after_rollback:
        lines.append(f"{PAD}no undo: {step_outline.step.remains_after_rollback}")
    undo = _format_actions("undone by", undos, scripts)
    if not (undo or step_outline.step.remains_after_rollback):
        undo = [f"{PAD}undo: {'the plan has none' if is_custom else 'nothing to undo'}"]
    return [*lines, *undo, *_format_claims("undone when", [part.undone for part in step_outline.hosts.values()])]


def _format_claims(label: str, probes: Sequence[Probe]) -> list[str]:
    """Return the claims of the probes, without duplicates: all hosts have the same text."""
    lines = []
    for claims, seconds in dict.fromkeys((probe.claims, probe.wait) for probe in probes if probe.questions):
        wait = f" (waits for up to {duration(seconds)})" if seconds else ""
        lines.append(f"{PAD}{label}: {claims}{wait}")
    return lines


def _format_actions(label: str, actions: Mapping[str, Sequence[Action]], scripts: ScriptNames) -> list[str]:
    """Return every action once, with the hosts that share it."""
    shown = {host: [_with_remark(action, scripts) for action in host_actions] for host, host_actions in actions.items()}
    lines = []
    heading = ""
    for hosts, line in merge_by_position(shown):
        remark, _, command = line.partition("\0")
        hosts_heading = f"on {', '.join(hosts)}{remark}:"
        if hosts_heading != heading:
            lines.append(f"{PAD}  {hosts_heading}")
            heading = hosts_heading
        lines.append(f"{PAD}    {command}")
    return [f"{PAD}{label}:", *lines] if lines else []


def _with_remark(action: Action, scripts: ScriptNames) -> str:
    optional = isinstance(action, Command) and action.optional
    return f"{' (if this fails, the step continues)' if optional else ''}\0{action_line(action, scripts)}"


def _format_checks(checks: Sequence[CheckOutline]) -> list[str]:
    if not checks:
        return []
    lines = [f"{PAD}checks all hosts in parallel, read-only (--scripts shows the commands, under READ-ONLY COMMANDS):"]
    return lines + [f"{PAD}  - {part.check.title()}" for part in checks]


# After the steps.


def _format_ending(outline: RunOutline, scripts: ScriptNames) -> list[str]:
    plan = outline.plan
    lines = ["", "AT THE END", *_format_actions("the hosts' locks are released", outline.unlock, scripts)]
    lines.append(f"{PAD}the old data, and all that a rollback needs, is kept on the hosts until `runbook finish`")
    lines += ["", "IF SOMETHING FAILS"]
    lines.append(f"{PAD}while preparing: the preparation is undone, and the old cluster is unchanged")
    lines.append(
        f"{PAD}later: the run halts and shows the state of each host. Type `runbook resume`, or `runbook rollback`,"
    )
    lines.append(f"{PAD}which undoes the steps in reverse order; all hosts finish a step before the next one begins")
    lines += _format_claims("before a rollback, runbook checks", list(outline.may_roll_back.values()))
    lines += [
        "",
        "LATER, ONLY WHEN YOU TYPE AND CONFIRM `runbook finish`",
        *_format_actions("removes", outline.sweep, scripts),
    ]
    if not plan.repair:
        lines += ["", "BY HAND, AFTER THE RUN: runbook does not run these commands"]
    for task in list_follow_up_tasks(plan, outline.inputs):
        lines += [f"{PAD}{without_backticks(describe_task(task))}:", f"{PAD}  {task['command']}"]
    return lines


def _format_read_only(outline: RunOutline, scripts: ScriptNames) -> list[str]:
    """Return every read-only command, grouped by question."""
    plan_scripts = {check.run for check in outline.plan.verify.checks}
    built_in: list[tuple[str, str, Command]] = []
    from_plan: list[tuple[str, str, Command]] = []
    for check_title, host, command in _list_check_commands(outline):
        questions = from_plan if _is_from_plan(command, plan_scripts) else built_in
        questions.append((check_title, host, command))
    lines = ["", "READ-ONLY COMMANDS: they change nothing on the hosts"]
    lines += _format_by_title(built_in + list_questions(outline), scripts)
    if from_plan:
        lines += [
            "",
            f"THE PLAN'S OWN CHECKS: {PLAN_CHECKS_NOTE}",
            *_format_plan_checks(outline.plan),
            *_format_by_title(from_plan, scripts),
        ]
    return lines


def _list_check_commands(outline: RunOutline) -> Iterator[tuple[str, str, Command]]:
    """Yield each command of a check, after the check's title and the host."""
    for step in outline.steps:
        for part in step.checks:
            for host, commands in part.commands.items():
                for command in commands:
                    yield part.check.title(), host or "this machine", command


def _is_from_plan(command: Command, plan_scripts: set[str]) -> bool:
    return command.argv[:2] == ("sh", "-c") and len(command.argv) == 3 and str(command.argv[2]) in plan_scripts


def _format_plan_checks(plan: Plan) -> list[str]:
    rows = [
        (printable(check.name), f"on {check.on}", f"within {duration(check.within)}") for check in plan.verify.checks
    ]
    return columns(rows, "  ")


def _format_by_title(questions: Sequence[tuple[str, str, Command]], scripts: ScriptNames) -> list[str]:
    by_title: dict[str, dict[str, dict[str, None]]] = {}
    for title, host, command in questions:
        by_title.setdefault(title, {}).setdefault(scripts.line(command), {})[host] = None
    lines = []
    for title, commands in by_title.items():
        lines.append(f"  {title}")
        heading = ""
        for line, hosts in commands.items():
            hosts_heading = f"    on {', '.join(hosts)}:"
            if hosts_heading != heading:
                lines.append(hosts_heading)
            lines.append(f"      {line}")
            heading = hosts_heading
    return lines


def _format_scripts(scripts: ScriptNames) -> list[str]:
    lines = ["", "SCRIPTS: part of runbook; values from the plan are only passed as arguments"]
    for name in sorted(scripts.used, key=lambda name: (name in scripts.from_plan, "." in name, name)):
        text = scripts.used[name]
        what = text.summary if isinstance(text, Script) else "(from the plan's spec.verify.checks)"
        body = text.strip("\n").split("\n")
        is_said_in_first_line = body[0].endswith(what)
        heading = f"  <{name}>" if is_said_in_first_line else f"  <{name}> {what}"
        lines += ["", heading, *(f"{PAD}  {line}" if line else "" for line in body)]
    return lines
