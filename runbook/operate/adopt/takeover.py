"""``runbook adopt``: from a plan, or the hosts on the command line, to a run's directory on this machine."""

import contextlib
import secrets
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from runbook import __version__
from runbook.base.errors import Halted, RepeatCommand
from runbook.base.files import read_regular_file, replace_file
from runbook.engine.runs import directory as runs
from runbook.engine.runs import host_records, local_checks, program_source
from runbook.engine.runs.journal import Journal, now
from runbook.engine.runs.replicas import JOURNAL_FILE, HostCopies
from runbook.engine.runs.run_history import EXCLUDED_NODES_FIELD, RunHistory
from runbook.hosts.host_argument import parse_targets
from runbook.operate.adopt import file_logins, host_copies, journal_choice, local_node, plan_runs
from runbook.operate.adopt.host_copies import PLAN_FILE, SETTINGS_FILE, AdoptRequest, HostCopy
from runbook.operate.adopt.journal_choice import JournalChoice
from runbook.operate.registry import procedure_of_run
from runbook.operate.replay import replay_run
from runbook.plan.command_lines import adopt_command
from runbook.plan.custom_step import CustomStep
from runbook.plan.events import Event
from runbook.plan.file import load as planfile
from runbook.plan.file import writer
from runbook.plan.file.problems import PlanErrors
from runbook.plan.file.yaml_tree import parse, text_at, to_editable
from runbook.plan.plan import CustomCheck, Plan, Ssh
from runbook.plan.run_status import RunStatus, Trigger
from runbook.plan.states import StepState, describe_command_failure
from runbook.plan.step import Phase, Result, RunInputs, Step, Target
from runbook.plan.transport import ANY_OWNER, NO_DIRECTORY, READ_ONLY_CLAIM, SUPERSEDED, Claim, RunHosts

THIS_MACHINE = "this machine"
ENDED_STEP_STATES = (StepState.DONE, StepState.SKIPPED, StepState.FAILED)
"""States of a step that has been carried out."""
Connect = Callable[[Sequence[Target], Claim], RunHosts]


@dataclass(frozen=True)
class Takeover:
    """Result of a takeover: the run, its state, the chosen journal, and the hosts that know the new epoch.

    ``uninformed_reasons``: the other hosts, with reasons.
    ``withheld_checks``: the plan's local checks, which do not run here until the responder approves them.
    ``local_steps``: its steps for this machine, approved or not.
    """

    run: runs.Run
    history: RunHistory
    choice: JournalChoice
    informed_hosts: tuple[str, ...]
    uninformed_reasons: Mapping[str, str]
    withheld_checks: tuple[CustomCheck, ...] = ()
    local_steps: Sequence[CustomStep] = ()


def take_over(request: AdoptRequest, ssh: Ssh, connect: Connect) -> Takeover:
    """Find the run on these hosts, choose the best copy of its journal, and raise the epoch.

    Raises UsageError, Halted, and HostLocked if a process on this machine works on the run.
    """
    named_targets = parse_targets(request.host_arguments, ssh)
    with contextlib.closing(connect(named_targets, READ_ONLY_CLAIM)) as hosts:
        known_runs = host_copies.list_runs(hosts, named_targets, (request.workspace,))
        run_id = host_copies.select_run(known_runs, request)
        copies = host_copies.fetch_copies(hosts, host_copies.run_dirs_by_host(known_runs, run_id))
    run = runs.Run(runs.state_dir() / "runs" / run_id)
    local_copy = _read_local_copy(run)
    run_targets = _find_all_run_hosts(run, copies | local_copy, request)
    with contextlib.closing(connect(run_targets, READ_ONLY_CLAIM)) as hosts:
        copies = host_copies.fetch_copies(hosts, {target.name: target.run_dir for target in run_targets})
    choice = journal_choice.choose_journal(copies | local_copy, run_id)
    plan = _load_chosen_plan(run, choice, request)
    return _claim_run(_DiscoveredRun(run, choice, plan), copies, connect)


def take_over_by_plan(file_plan: Plan, ssh_settings: Mapping[str, str], run_id: str, connect: Connect) -> Takeover:
    """Take over the open run of the responder's own plan, as :func:`take_over` does. ``ssh_settings`` override it."""
    text = apply_ssh_settings(file_plan.text, ssh_settings)
    file_plan, _ = planfile.read(text, file_plan.file, base=file_plan.directory)
    with contextlib.closing(connect(plan_runs.node_targets(file_plan), READ_ONLY_CLAIM)) as hosts:
        on_hosts = plan_runs.find_run(hosts, file_plan, "adopt", run_id)
    run = runs.Run(runs.state_dir() / "runs" / on_hosts.id)
    choice = on_hosts.choice
    if local_copy := _read_local_copy(run):
        choice = journal_choice.choose_journal({**on_hosts.copies, **local_copy}, run.id)
    text = file_logins.text_with_logins(plan_runs.parse_run_plan(choice, file_plan), file_plan, run.id)
    plan, _ = planfile.read(text, file_plan.file, base=file_plan.directory)
    return _claim_run(_DiscoveredRun(run, choice, plan, file_plan), on_hosts.copies, connect)


def _claim_run(discovered: _DiscoveredRun, copies: Mapping[str, HostCopy | str], connect: Connect) -> Takeover:
    """Add to the journal what only the hosts know, and make this machine the run's owner."""
    run = discovered.run
    choice = discovered.choice
    run_targets = discovered.hosts
    commands = host_copies.started_commands(copies)
    steps = procedure_of_run(choice.history.header).steps_of(choice.history.generation)
    unjournalled = host_records.gather_evidence(commands, choice.history, steps)
    extra_lines = [
        *host_records.evidence_lines(unjournalled, choice.history, steps),
        *_reverification_lines(choice, steps),
    ]
    choice = replace(choice, differences=(*choice.differences, *unjournalled.messages()))
    history, claim_results = _record_takeover(replace(discovered, choice=choice), extra_lines, commands, connect)
    informed_hosts = tuple(name for name, result in claim_results.items() if result.ok)
    uninformed_reasons = {
        target.name: _describe_claim_failure(claim_results.get(target.name))
        for target in run_targets
        if target.name not in informed_hosts
    }
    withheld_checks = tuple(local_checks.checks_on_this_machine(discovered.plan)) if history.unapproved_digest else ()
    return Takeover(
        run,
        history,
        choice,
        informed_hosts,
        uninformed_reasons,
        withheld_checks,
        local_checks.steps_on_this_machine(discovered.plan),
    )


def _find_all_run_hosts(run: runs.Run, copies: Mapping[str, HostCopy | str], request: AdoptRequest) -> list[Target]:
    """Return all hosts of the run, according to the copies on the named hosts.

    If these copies contradict each other, the other hosts of the run decide, but only if all valid plans among the
    copies name the same hosts in the same way. A plan forged by one host could name that host several times.
    """
    try:
        plan = _load_chosen_plan(run, journal_choice.choose_journal(copies, run.id), request)
    except journal_choice.HostsContradict:
        plans = []
        for text in journal_choice.find_valid_plans(copies, run.id):
            with contextlib.suppress(PlanErrors):
                plans.append(_parse_plan(run, text, Path("/"), request))
        if not plans or any(other.nodes != plans[0].nodes for other in plans):
            raise
        plan = plans[0]
    except PlanErrors as error:
        raise Halted(
            f"the copies from {', '.join(copies)} have no valid plan of {run.id}:\n{error.message}",
            reference="no-plan-on-hosts",
            facts="nothing was changed",
            meaning="these copies were altered, or a newer version of runbook wrote them",
            next=(host_copies.advise_another_host(run.id, "HOST: another host of the run"),),
        ) from error
    return _node_targets(run, plan)


def _node_targets(run: runs.Run, plan: Plan) -> list[Target]:
    return [Target(plan, RunInputs(run=run.id, user_at_machine=runs.user_at_machine()), node) for node in plan.nodes]


def _load_chosen_plan(run: runs.Run, choice: JournalChoice, request: AdoptRequest) -> Plan:
    """Return the plan to continue with."""
    return _parse_plan(run, choice.settings or choice.plan, Path(_plan_base_dir(choice)), request)


def _parse_plan(run: runs.Run, text: bytes, base_dir: Path, request: AdoptRequest) -> Plan:
    """Return the plan in this text, with the SSH settings from the command line. Raises PlanErrors."""
    plan, _ = planfile.read(text, run.plan_path, base=base_dir)
    adapted_text = apply_ssh_settings(
        local_node.adapt_plan_to_this_machine(plan, request.host_arguments), request.ssh_settings
    )
    return plan if adapted_text == text else planfile.read(adapted_text, run.plan_path, base=base_dir)[0]


def _plan_base_dir(choice: JournalChoice) -> str:
    """Return the base directory for relative paths in the settings."""
    return choice.history.settings_base or str(choice.history.header.get("plan_base", "/"))


def _reverification_lines(choice: JournalChoice, steps: Sequence[Step]) -> list[host_records.MissingLine]:
    """Return lines that repeat the last checks: a copy is not enough to show that the run is complete."""
    history = choice.history
    is_end_confirmed = (history.finishing or history.closed) and choice.is_end_confirmed
    final_states = [RunStatus.COMPLETE, RunStatus.UNVERIFIED]
    if history.generation.is_rollback:
        final_states.append(RunStatus.ROLLED_BACK)
    if choice.source == THIS_MACHINE or is_end_confirmed or history.status not in final_states:
        return []
    verify_step_ids = [
        step.id()
        for step in steps
        if step.phase is Phase.VERIFY
        and history.steps.get(step.id(), StepState.PENDING) in ENDED_STEP_STATES
        and step.id() not in history.custom_steps  # a custom step never runs twice
    ]
    reason = "a copy of the journal says that the run ended; the hosts must confirm it"
    fields = {"to": StepState.UNKNOWN, "trigger": Trigger.ADOPT, "saw": {}}
    next_status = RunStatus.ROLLING_BACK if history.generation.is_rollback else RunStatus.VERIFYING
    step_lines = [
        host_records.MissingLine(Event.STEP, {"from": history.steps[step_id], **fields}, step_id)
        for step_id in verify_step_ids
    ]
    return [
        *step_lines,
        host_records.MissingLine(Event.STATE, {"from": history.status, "to": next_status, "why": reason}),
    ]


def require_any_host_informed(takeover: Takeover) -> None:
    """Raise Halted if no host knows of the takeover."""
    if not takeover.informed_hosts:
        failures = "; ".join(f"{name}: {reason}" for name, reason in takeover.uninformed_reasons.items())
        raise Halted(
            f"no host knows that {takeover.run.id} was taken over: {failures}",
            reference="takeover-unknown-to-hosts",
            facts=f"no service was changed; plan and journal are in {takeover.run.path} now",
            meaning="another machine can still continue this run",
            next=(
                RepeatCommand.changing(
                    {"--run": takeover.run.id}, "once the hosts answer and can write to their disks"
                ),
                f"runbook status {takeover.run.id}",
            ),
        )


def describe_lockout(takeover: Takeover) -> list[str]:
    """Describe what another engine of this run can still do."""
    on_hosts = f" on {', '.join(takeover.informed_hosts)}" if takeover.uninformed_reasons else ""
    sentences = [f"no service was changed; other machines can no longer change anything for this run{on_hosts}"]
    if takeover.uninformed_reasons:
        sentences.append(
            f"on {', '.join(takeover.uninformed_reasons)}, other machines can still continue the run, "
            "until `runbook adopt` or `runbook resume` succeeds there"
        )
    return sentences


def _describe_claim_failure(result: Result | None) -> str:
    """Return the reason why a host did not take the new epoch."""
    if result is None:
        return "not asked"
    if result.code == NO_DIRECTORY:
        return host_copies.NO_RUN_DIRECTORY
    return describe_command_failure(result)


def _read_local_copy(run: runs.Run) -> dict[str, HostCopy]:
    """Return this machine's own copy of the run, if any: its journal may be the best."""
    files = {}
    for name, path in (
        (JOURNAL_FILE, run.journal_path),
        (PLAN_FILE, run.plan_path),
        (SETTINGS_FILE, run.settings_path),
    ):
        with contextlib.suppress(OSError):
            files[name] = read_regular_file(path)
    return {THIS_MACHINE: host_copies.build_copy(files, is_local=True)} if files else {}


def apply_ssh_settings(text: bytes, ssh_settings: Mapping[str, str]) -> bytes:
    """Return the plan's text with these SSH settings for all hosts; unchanged if there are none.

    Scalars stay text: YAML 1.1 would turn the key ``on`` into True, and ``1:30`` into 90.
    """
    if not ssh_settings:
        return text
    document, faults = parse(text)
    if faults:
        return text  # not a valid plan: its reader reports the errors
    plan_data = to_editable(document)
    spec = plan_data["spec"]
    for host_entry in (*spec["nodes"], *spec.get("controlPlane", {}).get("hosts", []), *spec.get("workers", [])):
        if isinstance(host_entry, dict) and text_at(host_entry, "ssh", "transport") != "local":
            for key in ssh_settings:
                host_entry.get("ssh", {}).pop(key, None)
    spec["ssh"] = {**spec.get("ssh", {}), **ssh_settings}
    return writer.format_document(plan_data).encode()


@dataclass(frozen=True)
class _DiscoveredRun:
    """A run as its hosts have it. ``plan``: the one to continue with. ``file_plan``: that of ``adopt PLAN``."""

    run: runs.Run
    choice: JournalChoice
    plan: Plan
    file_plan: Plan | None = None

    @property
    def hosts(self) -> list[Target]:
        excluded_nodes = self.choice.history.header.get(EXCLUDED_NODES_FIELD, ())
        return [target for target in _node_targets(self.run, self.plan) if target.name not in excluded_nodes]


def _record_takeover(
    discovered: _DiscoveredRun,
    lines: Sequence[host_records.MissingLine],
    commands: Mapping[str, Sequence[str]],
    connect: Connect,
) -> tuple[RunHistory, dict[str, Result]]:
    """Write the run's directory here and the epoch on the hosts. Return state and answers. Raises Halted.

    ``lines`` are added to the journal, then the ``commands`` that each host has started, by host.
    """
    run = discovered.run
    choice = discovered.choice
    withheld_digest = local_checks.approval_digest(discovered.plan)
    with _install_journal(run, choice) as journal:
        journal.epoch = choice.epoch + 1
        owner = secrets.token_hex(8)
        fields = {
            "holder": runs.user_at_machine(),
            "version": __version__,
            "from": choice.source,
            "differs": list(choice.differences),
            "alone": list(choice.unconfirmed),
            "withheld": withheld_digest,
            "unproven": _unconfirmed_final_state(choice),
            "installed": program_source.origin(),
            "owner": owner,
        }
        if discovered.file_plan:
            fields["plan_file"] = str(discovered.file_plan.file.absolute())
        journal.append(Event.ADOPTED, fields)
        for line in lines:
            journal.append(line.event, line.fields, step=line.step)
        for line in host_records.missing_command_lines(commands, replay_run(run)):
            journal.append(line.event, line.fields, step=line.step, host=line.host)
        _record_settings(journal, discovered, withheld_digest)
        claim = Claim(journal.epoch, owner, (ANY_OWNER,), journal.public_key)
        host_names = [target.name for target in discovered.hosts]
        with contextlib.closing(connect(discovered.hosts, claim)) as hosts:
            copies = HostCopies(hosts, host_names, journal, run.read_plan_files, compare_first=False)
            claim_results = copies.replicate()
        history = replay_run(run)
    superseded_on = [name for name, result in claim_results.items() if result.code == SUPERSEDED]
    if superseded_on and len(superseded_on) >= sum(result.ok for result in claim_results.values()):
        raise Halted(
            f"another machine has taken {run.id} over: {', '.join(superseded_on)} refused this machine",
            reference="run-taken-over",
            facts="no service was changed",
            meaning="only one machine may work on a run; find out who else is working on it",
            next=(adopt_command(discovered.hosts[0].host, run.id),),
        )
    return history, claim_results


def _record_settings(journal: Journal, discovered: _DiscoveredRun, withheld_digest: str) -> None:
    """Keep the plan to continue with. Its local commands and webhooks are trusted if the responder's file has them."""
    plan = discovered.plan
    file_plan = discovered.file_plan
    if not (file_plan or plan.text != discovered.choice.plan or discovered.choice.history.settings_base):
        return
    origin = local_checks.FROM_HOSTS
    if file_plan and not local_checks.is_kept_by_a_run(file_plan):
        origin = str(file_plan.file.absolute())
    replace_file(discovered.run.settings_path, plan.text)
    fields: dict[str, object] = {
        "file": origin,
        "base": str(plan.directory),
        "sha256": plan.text_sha256,
        "withheld": withheld_digest,
    }
    if origin != local_checks.FROM_HOSTS and plan.directory != Path(origin).parent:  # it has spec.directory
        fields["is_step_directory"] = True
    journal.append(Event.SETTINGS, fields)
    if withheld_digest and file_plan and local_checks.vouches_for(file_plan, withheld_digest):
        local_checks.record_approval(journal, withheld_digest)


def _unconfirmed_final_state(choice: JournalChoice) -> str:
    """Return the final state that a copy reports; "" if it reports none, or if the copy is this machine's own."""
    history = choice.history
    if choice.source == THIS_MACHINE:
        return ""
    if history.finishing or history.closed:
        return "" if choice.is_end_confirmed else "finishing"
    return history.status if history.status in (RunStatus.COMPLETE, RunStatus.UNVERIFIED, RunStatus.ROLLED_BACK) else ""


@contextlib.contextmanager
def _install_journal(run: runs.Run, choice: JournalChoice) -> Iterator[Journal]:
    """Open the run's directory here with the chosen journal. A different older journal is kept next to it."""
    run.path.mkdir(mode=0o700, exist_ok=True)
    runs.sync_run_path(run)
    with run.lock_directory():
        replace_file(run.plan_path, choice.plan)
        old_journal = read_regular_file(run.journal_path) if run.journal_path.is_file() else b""
        if old_journal and old_journal != choice.journal:
            replace_file(run.path / f"journal.jsonl.before-{now().replace(':', '')}", old_journal)
        replace_file(run.journal_path, choice.journal)
        journal = Journal(run.journal_path)
        try:
            journal.create_key()
            yield journal
        finally:
            journal.close()
