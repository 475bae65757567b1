"""Commands of this program, for a person to type."""

from collections.abc import Iterable, Sequence

from runbook.base import typed_command
from runbook.base.errors import NextStep, RepeatCommand
from runbook.base.pasting import format_command
from runbook.base.typed_command import Changes
from runbook.plan.host_lock import LockHolder, plan_name_in
from runbook.plan.login_options import LoginOptions, as_options, effective_login, format_destination
from runbook.plan.plan import Node, Paths, Plan, RepairPlan, RestorePlan, Worker


def adopt_command(host: Node | Worker, run_id: str, workspace: str = "", *, omit_option: str = "") -> str:
    """Return the command that takes a run over through this host, with the plan's login.

    ``workspace`` is the parent of the run's directories on its hosts, if known; the default is the plan's.
    ``omit_option`` is an option to leave out.
    """
    workspace = workspace or host.paths.workspace
    custom_workspace = workspace if workspace != Paths().workspace else ""
    options = {"--run": run_id, **_login_options(host), "--workspace": custom_workspace, omit_option: ""}
    return format_command(t"runbook adopt {_host_arguments(host)} {options}")


def adopt_command_for_lock(plan: Plan, host: Node | Worker, lock_holder: LockHolder) -> str:
    """Return `adopt PLAN` if the run that has locked this host has the plan's name, and else `adopt --host`."""
    if leads_to_run(plan, host, lock_holder) and plan_name_in(lock_holder.run) == plan.name:
        return format_command(t"runbook adopt {plan.file}")
    return adopt_command(host, lock_holder.run, lock_holder.workspace)


def leads_to_run(plan: Plan, host: Node | Worker, lock_holder: LockHolder) -> bool:
    """Return True if a command that names the plan's file finds the directory of the lock's run."""
    return plan.is_from_own_file and lock_holder.workspace in ("", host.paths.workspace)


def triage_command(plan: Plan) -> str:
    """Return the command that examines the plan's nodes, the dead ones too, and writes the plans of the ways out."""
    if isinstance(plan, RepairPlan):
        if plan.triage_plan:
            return _triage_by_plan(plan.triage_plan, plan.triage_snapshot)
        return _command_on_nodes("triage", plan, "plans", plan.triage_snapshot)
    backups = plan.snapshot.place_of_backups if isinstance(plan, RestorePlan) else ""
    if isinstance(plan, RestorePlan) and plan.is_from_own_file:
        return _triage_by_plan(str(plan.file), backups if plan.snapshot_option else "")
    return triage_command_with_backups(plan, backups)


def triage_command_with_backups(plan: Plan, backups: str) -> str:
    """Return the command that examines the plan's nodes, and compares their data with these backups."""
    return _command_on_nodes("triage", plan, "plans", backups)


def _triage_by_plan(file: str, snapshot: str) -> str:
    options = {"--snapshot": snapshot}
    return format_command(t"runbook triage {file} {options}")


def advise_triage_first(plan: RestorePlan) -> NextStep:
    """Return the command that compares the plan's backup with the members' disks."""
    return NextStep(triage_command(plan), "first: looks for newer data on the disks, and changes nothing")


def init_command(plan: Plan, source: str) -> str:
    """Return the command that writes a restore of this source on the plan's nodes, also on stopped ones."""
    return _command_on_nodes("init", plan, "restore.yaml", source) + " --start-kubelet"


def undelete_command(plan: Plan, names: Sequence[str], source: str = "") -> str:
    """Return the command that brings these objects back, through the plan's hosts."""
    if typed_command.current().verb in ("undelete", "revert"):
        changes: Changes = {"NAMES": names, "--namespace": None, "--snapshot": source, "-o": None, "--force": None}
        return RepeatCommand.with_verb("undelete", changes).command
    return _command_on_nodes("undelete", plan, "", source, names)


def _command_on_nodes(verb: str, plan: Plan, output_path: str, snapshot: str, arguments: Sequence[str] = ()) -> str:
    login_node = min(plan.nodes, key=lambda node: node.ssh.is_local)
    host_arguments = [word for node in plan.nodes for word in _host_arguments(node)]
    options = {
        **_login_options(login_node),
        **LoginOptions.from_ssh(login_node.ssh).command_timeout_option(),
        "--tools": str(plan.tools.upload or ""),
        "-o": output_path,
        "--snapshot": snapshot,
    }
    return format_command(t"runbook {verb} {arguments} {host_arguments} {options}")


def advise_after_lost_quorum(plan: Plan) -> NextStep:
    """Return the way out if most members are gone for good."""
    note = "if they are gone for good: writes a plan from the survivors' disks, usually newer than a snapshot"
    return NextStep(triage_command(plan), note)


def _host_arguments(host: Node | Worker) -> tuple[str, ...]:
    ssh = effective_login(host)
    if ssh.is_local:
        return ("--local",)
    return "--host", format_destination(host.host, ssh.user, 0 if ssh.port == 22 else ssh.port)


def _login_options(host: Node | Worker) -> dict[str, str]:
    """Return the options of `triage` and `adopt` for the plan's login on this host."""
    if host.ssh.is_local:
        return {}
    plan_values = LoginOptions.from_ssh(host.ssh).as_plan_values()
    return as_options(plan_values | {"knownHostsFile": str(host.ssh.known_hosts_file)})


def run_command(plan: Plan) -> NextStep:
    """Return the command that runs the plan. After `run` or `preview`, it has the user's options."""
    if typed_command.current().verb in ("run", "preview"):
        return RepeatCommand.with_verb("run", {"--dry-run": False})
    return NextStep(format_command(t"runbook run {plan.file}"))


def continuing_command(run_id: str) -> NextStep:
    """Return the command that tries again: the typed `resume` or `rollback`, and after another verb `resume`."""
    if typed_command.current().verb in ("resume", "rollback"):
        return RepeatCommand.unchanged()
    return NextStep(f"runbook resume {run_id}")


def preview_command(plan: Plan, note: str = "", *, check: bool = True) -> NextStep:
    """Return the command that previews what :func:`run_command` would do. With ``check``, that is the dry run."""
    return preview_of(run_command(plan), note, check=check)


def preview_of(run_step: NextStep, note: str = "", *, check: bool = True) -> NextStep:
    """Return the command that previews this `run` command."""
    run = typed_command.parse(run_step.command)
    if run.has("--pause-at") or run.has("--skip-step"):  # `preview` lacks these options, so its advice would lose them
        return NextStep(str(run.changing({"--dry-run": True})), note)
    return NextStep(str(run.with_verb("preview --check" if check else "preview", {})), note)


def accept_arguments(hosts: Iterable[str]) -> list[str]:
    """Return the options that accept the changed manifests of these hosts."""
    return [word for host in hosts for word in ("--accept-manifest", host)]
