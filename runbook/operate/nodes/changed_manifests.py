"""Manifests that were changed on a host after the run saved them: show them, put them back, or accept them.

Steps and probes compare each manifest with the run's saved copy, and stop if they differ: an unchecked manifest is
never parked and put back. The responder either puts the saved copy back or accepts the changed file.
"""

import base64
import difflib
import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from runbook.base.errors import Halted, NextStep, RepeatCommand, UsageError
from runbook.base.pasting import as_root_on
from runbook.base.redaction import redact
from runbook.base.text import plural, printable
from runbook.control_plane.checks.facts.host import CONFIG, judge_changed_config, parse_configuration
from runbook.control_plane.checks.surveyed import SurveyAnswers
from runbook.control_plane.supervisors import flag_table
from runbook.control_plane.supervisors.registry import supervisor
from runbook.control_plane.supervisors.static_pods.manifest_files import COMPONENTS_BY_FILE, read_references
from runbook.control_plane.supervisors.systemd import unit
from runbook.engine.run_handle import RunHandle
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice import next_steps, run_commands
from runbook.operate.advice.ignored_checks import advice_to_ignore
from runbook.operate.registry import procedure_for_plan
from runbook.plan import data_directories
from runbook.plan.events import Event
from runbook.plan.finding import Finding
from runbook.plan.ignoring import apply_ignored_checks
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.services import API_SERVER
from runbook.plan.states import HostAnswers, describe_command_failure
from runbook.plan.step import Result, Target
from runbook.plan.transport import Hosts
from runbook.restore.checks.preflight.api_servers import ApiServerManifest
from runbook.restore.checks.preflight.services_start import ServicesStart

MAX_DIFF_LINES = 40
"""Maximum lines of a diff in a message; the rest is only counted."""
MAX_COMPARED_BYTES, MAX_COMPARED_LINES = 256 * 1024, 2000
"""Maximum bytes and lines to compare: the time grows with the square of the number of lines."""


@dataclass(frozen=True)
class Manifest:
    """One manifest of one host: the file in the kubelet's directory, and the run's saved copy; None if missing."""

    host: str
    name: str
    current: bytes | None
    saved: bytes | None
    name_in_place: str | None = None
    """``name`` is that of the saved copy. A static pod's manifest may have another."""

    @property
    def shown_name(self) -> str:
        """The name by which the responder knows the file."""
        return printable(self.name_in_place or self.name)

    @property
    def is_changed(self) -> bool:
        """True if both files exist and differ. A parked manifest has nothing to compare."""
        return self.current is not None and self.saved is not None and self.current != self.saved

    @property
    def is_missing(self) -> bool:
        """True if neither file exists."""
        return self.current is None and self.saved is None

    def changed_files(self) -> list[Manifest]:
        """Return the files of a unit that differ, each by its path. A static pod has only its manifest."""
        if not self.name.endswith(".service"):
            return [self]
        current_files, saved_files = (unit.split_saved_files(text or b"") for text in (self.current, self.saved))
        files = (
            Manifest(self.host, printable(path), current_files.get(path, b""), saved_files.get(path, b""))
            for path in current_files | saved_files
        )
        return [file for file in files if file.is_changed] or [self]

    def diff_lines(self) -> list[str]:
        """Return a readable diff: redacted, without control characters, of limited length."""
        texts = ((text or b"")[:MAX_COMPARED_BYTES].decode(errors="replace") for text in (self.saved, self.current))
        old, new = (redact(text).splitlines()[:MAX_COMPARED_LINES] for text in texts)
        lines = list(
            difflib.unified_diff(
                old, new, f"saved {self.shown_name}", f"{self.shown_name} on {self.host}", n=1, lineterm=""
            )
        )
        overflow_note = [f"… {plural(len(lines) - MAX_DIFF_LINES, 'more line')}"] if len(lines) > MAX_DIFF_LINES else []
        if not lines:
            lines = ["only line endings or non-text bytes differ"]
        return [printable(line)[:200] for line in [*lines[:MAX_DIFF_LINES], *overflow_note]]


def parse_manifests(host: str, result: Result) -> list[Manifest]:
    """Parse a host's output: per line a name, both contents in base64 or ``-``, and perhaps the name in place."""
    manifests = []
    for line in result.out.splitlines():
        words = line.split(maxsplit=3)
        if len(words) < 3:
            continue
        try:
            contents = [
                None if word == "-" else base64.b64decode(word.lstrip("="), validate=True) for word in words[1:3]
            ]
        except ValueError:
            continue
        manifests.append(Manifest(host, words[0], contents[0], contents[1], *words[3:]))
    return manifests


def read_manifests(active_run: RunHandle, targets: Sequence[Target]) -> dict[str, list[Manifest]]:
    """Return the manifests of each host that answers."""
    if not targets:
        return {}
    answers = active_run.hosts.ask({target.name: [supervisor(target).read_config_and_copies()] for target in targets})
    return {host: parse_manifests(host, result) for host, (result,) in answers.items() if result.ok}


def require_known_nodes(plan: Plan, names: Sequence[str]) -> None:
    """Raises UsageError if a name given to ``--accept-manifest`` is not a node of the plan."""
    node_names = [node.name for node in plan.nodes]
    for name in names:
        if name not in node_names:
            raise UsageError(
                f"--accept-manifest {name}: the plan has no such node; its nodes are {', '.join(node_names)}",
                reference="node-unknown",
                facts="nothing was changed",
                meaning="use a name from spec.nodes",
                next=(
                    RepeatCommand.changing(
                        {"--accept-manifest": node_names[0]}, f"the plan's nodes: {', '.join(node_names)}"
                    ),
                ),
            )


def require_unchanged_or_accept(
    active_run: RunHandle, targets: Sequence[Target], accepted_hosts: Sequence[str], *, is_rollback: bool
) -> None:
    """Before the run continues or rolls back, accept the named manifests. Raises Halted if others differ."""
    targets_by_name = {target.name: target for target in targets}
    manifests = read_manifests(active_run, targets)
    for name in [name for name in accepted_hosts if name in manifests]:
        changed = [manifest for manifest in manifests[name] if manifest.is_changed]
        if changed:
            _accept_changes(active_run, targets_by_name[name], changed, manifests[name], is_rollback=is_rollback)
            manifests |= read_manifests(active_run, [targets_by_name[name]])
    if error := _build_mismatch_error(active_run, targets_by_name, manifests, is_rollback=is_rollback):
        raise error


def find_manifest_error(active_run: RunHandle, answers: HostAnswers, headline: str) -> Halted | None:
    """Return the error for a failed step if a changed manifest on that host explains it; else None."""
    failed_targets = {
        target.name: target
        for target in active_run.executor.nodes
        if target.name in answers and answers[target.name].is_no
    }
    return _build_mismatch_error(
        active_run,
        failed_targets,
        read_manifests(active_run, list(failed_targets.values())),
        headline,
        is_rollback=False,
    )


def _continuing_command(history: RunHistory, run_id: str, *, is_rollback: bool) -> NextStep:
    """Return the command that continues the run, without a note."""
    command = run_commands.rollback_command(history, run_id).command if is_rollback else f"runbook resume {run_id}"
    return NextStep(command).with_typed_options()


def _advice_for_mismatch(
    history: RunHistory, run_id: str, hosts: Sequence[str], missing: Sequence[Manifest], *, is_rollback: bool
) -> tuple[NextStep, ...]:
    """Return the commands that get past the changed manifests of ``hosts``, and past the missing ones."""
    retry_command = _continuing_command(history, run_id, is_rollback=is_rollback)
    acceptance = {"--accept-manifest": hosts}
    advice = []
    if hosts:
        advice.append(NextStep(retry_command, 'after putting the saved copy back: see "By hand"'))
        advice.append(retry_command.extending(acceptance, "accepts the changed file instead"))
    advice += [
        NextStep(
            retry_command, f"after restoring {manifest.shown_name} on {manifest.host}, from a backup or with kubeadm"
        )
        for manifest in missing
    ]
    for step in map(NextStep.with_typed_options, run_commands.advice_for_run(history, run_id)):
        if step.command in {listed_step.command for listed_step in advice}:
            continue
        if hosts and step.verb in ("resume", "rollback"):  # as it is, it would meet this error again
            advice.append(step.extending(acceptance, f"{step.note}; accepts the changed file"))
        else:
            advice.append(step)
    return tuple(advice)


def _build_mismatch_error(
    active_run: RunHandle,
    targets: Mapping[str, Target],
    manifests: Mapping[str, Sequence[Manifest]],
    headline: str = "",
    *,
    is_rollback: bool,
) -> Halted | None:
    """Return the error for manifests that are missing or differ from their saved copies; None if all are fine."""
    changed = [manifest for on_host in manifests.values() for manifest in on_host if manifest.is_changed]
    missing = [manifest for on_host in manifests.values() for manifest in on_host if manifest.is_missing]
    if not changed and not missing:
        return None
    files = [file for manifest in changed for file in manifest.changed_files()]
    messages = [f"{manifest.host}: {manifest.shown_name} was changed since this run saved it" for manifest in files]
    messages += [
        f"{manifest.host}: {manifest.shown_name} is missing, both in the kubelet's directory and among the saved copies"
        for manifest in missing
    ]
    diff_lines = [f"  {line}" for manifest in files for line in manifest.diff_lines()]
    history = active_run.history
    run_id = active_run.inputs.run
    hosts = list(dict.fromkeys(manifest.host for manifest in changed))
    manual_commands = []
    for host in hosts:
        names = [manifest.name for manifest in changed if manifest.host == host]
        manual_commands += [as_root_on(host), *supervisor(targets[host]).restore_config_by_hand(names)]
    error_fields = next_steps.describe_situation(history, run_id)
    error_fields["meaning"] = (
        f"the run cannot continue or roll back until these files are restored or accepted; {error_fields['meaning']}"
    )
    error_fields["next"] = _advice_for_mismatch(history, run_id, hosts, missing, is_rollback=is_rollback)
    message = "\n".join([*([headline] if headline else []), *messages, *diff_lines])
    return Halted(message, reference="manifest-changed", **error_fields, by_hand=manual_commands)


def _accept_changes(
    active_run: RunHandle,
    target: Target,
    changed: Sequence[Manifest],
    all_manifests: Sequence[Manifest],
    *,
    is_rollback: bool,
) -> None:
    """Journal the changed manifests, then save them as the run's copies. Raises Halted if a check refuses one."""
    findings = find_problems(active_run.plan, target, all_manifests, active_run.hosts)
    findings = apply_ignored_checks(findings, active_run.plan, active_run.inputs)
    if problems := [finding.saw for finding in findings if finding.is_blocking]:
        history = active_run.history
        run_id = active_run.inputs.run
        names = ", ".join(manifest.shown_name for manifest in changed)
        error_fields = next_steps.describe_situation(history, run_id)
        retry_command = _continuing_command(history, run_id, is_rollback=is_rollback)
        accepting = retry_command.extending({"--accept-manifest": target.name})
        error_fields["next"] = (
            NextStep(accepting, f"after correcting {names} on {target.name}"),
            NextStep(retry_command, 'after putting the saved copy back: see "By hand"'),
            *advice_to_ignore(findings, accepting),
        )
        manual_commands = [
            as_root_on(target.name),
            *supervisor(target).restore_config_by_hand([manifest.name for manifest in changed]),
        ]
        raise Halted(
            f"{target.name}: the changed {names} cannot be accepted: {'; '.join(problems)}",
            reference="manifest-not-accepted",
            **error_fields,
            by_hand=manual_commands,
        )
    step_id = active_run.procedure.lock_step.id()
    for finding in findings:
        active_run.journal.append(Event.FINDING, finding.journal_fields(), step=step_id, host=finding.host)
    active_run.executor.claim([target.name], active_run.plan.timeouts.command)
    for manifest in changed:
        saved_sha256 = hashlib.sha256(manifest.saved or b"").hexdigest()
        current_sha256 = hashlib.sha256(manifest.current or b"").hexdigest()
        active_run.journal.append(
            Event.MANIFEST, {"file": manifest.shown_name, "was": saved_sha256, "is": current_sha256}, host=target.name
        )
        # The retry comes first: once the copy is saved, a repeated command sees no change.
        retry = supervisor(target).retry_with_config(manifest.name)
        actions = {target.name: [*retry, supervisor(target).accept_config(manifest.name, current_sha256)]}
        result = active_run.executor.run_actions(active_run.procedure.lock_step, actions, "accept")[target.name]
        if not result.ok:
            error_fields = active_run.describe_situation()
            raise Halted(
                f"{target.name}: the accepted {manifest.shown_name} could not be saved: "
                f"{describe_command_failure(result)}",
                reference="manifest-not-accepted",
                **error_fields,
            )


def _recheck_etcd_servers(findings: list[Finding], target: Target, answer: Result, hosts: Hosts) -> list[Finding]:
    """Ask the host before ``--etcd-servers`` blocks: no file shows that an address is a load balancer's."""
    check = ApiServerManifest()
    if not any(finding.check == check.id() and finding.is_blocking for finding in findings):
        return findings
    configs: dict[str, dict[Node | Worker, object]] = {CONFIG.field: {target.node: parse_configuration(target, answer)}}
    questions = check.follow_up_commands(target, SurveyAnswers({}, configs))
    if not questions:
        return findings
    replies = SurveyAnswers(hosts.ask({target.name: questions}), configs)
    other_findings = [finding for finding in findings if finding.check != check.id()]
    return [*other_findings, *check.judge(target.plan, target.inputs, replies)]


def find_problems(plan: Plan, target: Target, manifests: Sequence[Manifest], hosts: Hosts) -> list[Finding]:
    """Return what blocks this host's files in checks that read nothing else, and warn of etcd's doubtful flags."""
    lines = []
    for manifest in manifests:
        text = manifest.current if manifest.current is not None else manifest.saved
        if text is not None and manifest.name in COMPONENTS_BY_FILE:
            lines.append(
                f"file {base64.b64encode(manifest.name.encode()).decode()} {base64.b64encode(text).decode()}\n"
            )
    if follow_up := read_references(Result(0, "".join(lines))):
        lines += [result.out for result in hosts.ask({target.name: [follow_up]})[target.name] if result.ok]
    pod_output = "".join(lines)
    unit_names = [target.plan.runs_as.unit_of(name) for name in plan.unit_services(target.node)]
    unit_output = ""
    if unit_names:
        unit_output = "".join(result.out for result in hosts.ask({target.name: [unit.read(*unit_names)]})[target.name])
    new_data_dir = data_directories.restored_data_dir(target)
    is_host_path_edited = any(new_data_dir.encode() in (manifest.saved or b"") for manifest in manifests)
    if plan.uses_new_directory and is_host_path_edited:
        moved_node = replace(target.node, paths=replace(target.node.paths, data_dir=new_data_dir))
        plan = replace(plan, nodes=tuple(moved_node if other.name == target.name else other for other in plan.nodes))
    answer = Result(0, unit_output + pod_output)
    checked_target = Target(plan, target.inputs, plan.node(target.name))
    findings = [
        finding
        for check in procedure_for_plan(plan).first_checks
        for finding in judge_changed_config(check, checked_target, answer)
    ]
    if any(manifest.name == f"{API_SERVER}.yaml" and not manifest.is_changed for manifest in manifests):
        findings = _recheck_etcd_servers(findings, checked_target, answer, hosts)
    problems = [finding for finding in findings if finding.is_blocking and finding.host == target.name]
    if member := parse_configuration(checked_target, answer).member:
        for doubt in flag_table.describe_doubts(member.command_line, member.version):
            do = f"if it does not, correct {member.origin}, and accept it again"
            problems.append(ServicesStart().warns(target.name, f"etcd may not start: {printable(doubt)}", do))
    return problems
