"""Custom steps, and their places in a restore. ``runbook.operate.custom_steps.step_runner`` carries them out."""

from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import cache

from runbook.base.shell import load
from runbook.base.text import clipped
from runbook.hosts.programs.clients import API_SERVER_NAME
from runbook.hosts.programs.commands import path_in_run_dir, script
from runbook.plan.custom_step import AFTER_VERIFY, BEFORE_CONTROLLERS, BEFORE_OUTAGE, LOCAL, CustomStep, ListedStep
from runbook.plan.generation import FIRST_GENERATION
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.procedure import Procedure
from runbook.plan.step import EMPTY_PROBE, Command, Effect, Phase, Probe, Scope, Step, Target, probe
from runbook.plan.step_places import places_of
from runbook.restore.actions.host import make_run_dir
from runbook.restore.set_aside_data import set_aside_data_dir

OWN_RUN = load(__file__, "OWN_RUN")
OWN_UNDO = load(__file__, "OWN_UNDO")
OWN_KUBECONFIG = load(__file__, "OWN_KUBECONFIG")
OWN_TAKE_OVER = load(__file__, "OWN_TAKE_OVER")
THIS_MACHINE = Worker(LOCAL)
"""The place of a pause, and of a local command. Nothing connects to it."""


class PlanStep(Step, base=True):
    """A command or a pause from the plan. On a host, marker files say that its command began, and has succeeded.

    The last action of ``do`` and ``undo`` is the plan's command. Those before it prepare the host.
    """

    on = Scope.PLAN
    state_when_done = ""  # only its author knows what it does to a host

    def __init__(self, listed: ListedStep, only_on: Collection[str] | None = None, *, has_moved: bool = False) -> None:
        """Make a step from a custom step that the plan lists.

        ``only_on`` limits the step to these hosts. ``has_moved`` says that the step began on another node, which is now
        absent.
        """
        self.only_on = only_on
        self.has_moved = has_moved
        self.listed = listed
        self.short_title = clipped(self.title(), 38)

    def id(self) -> str:
        return self.listed.id

    def title(self) -> str:
        return f"Pause: {self.listed.name}" if self.listed.is_pause else self.listed.name

    def describe_changes(self) -> str:
        return "nothing" if self.listed.is_pause else "your command"

    @property
    def stop_file(self) -> str:
        """The file in the run's directory by which a later engine ends the step's ``run``."""
        return f"{self.id()}.stop"

    def entry(self, plan: Plan) -> CustomStep:
        """Return the step's entry in the plan, with its time limit filled in."""
        entry = self.listed.find_definition(plan.steps)
        return replace(entry, timeout=entry.timeout or plan.timeouts.command)

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        if not nodes:
            return ()
        plan = nodes[0].plan
        entry = self.entry(plan)
        if entry.on == LOCAL:
            return (replace(nodes[0], host=THIS_MACHINE),)
        names = self.only_on
        if names is None:
            absent = {node.name for node in plan.nodes} - {target.name for target in nodes}
            names = places_of(entry, plan, absent)
        chosen = set(names)
        return tuple(target for target in (*nodes, *workers) if target.name in chosen)

    def do(self, target: Target) -> Sequence[Command]:
        return self._commands(target, OWN_RUN, self.entry(target.plan).run, self.stop_file)

    def done(self, target: Target) -> Probe:
        if target.host is THIS_MACHINE:
            return EMPTY_PROBE
        command = Command(("test", "-e", path_in_run_dir(target, f"{self.id()}.done")), target.plan.timeouts.command)
        return probe("the command has succeeded", command, lambda result: "" if result.ok else "it has not succeeded")

    def undo(self, target: Target) -> Sequence[Command]:
        commands = self._commands(target, OWN_UNDO, self.entry(target.plan).undo)
        if commands and self.has_moved:
            markers = path_in_run_dir(target, self.id())
            return [script(OWN_TAKE_OVER, markers, timeout=target.plan.timeouts.command), *commands]
        return commands

    def undone(self, target: Target) -> Probe:
        if target.host is THIS_MACHINE or not self.undo(target):
            return EMPTY_PROBE
        command = Command(
            ("test", "!", "-e", path_in_run_dir(target, f"{self.id()}.began")), target.plan.timeouts.command
        )
        description = "the undo has succeeded, or the step never began"
        is_undone = probe(description, command, lambda result: "" if result.ok else "the undo has not succeeded")
        if not self.has_moved:
            return is_undone
        command = replace(command, argv=("test", "-e", path_in_run_dir(target, f"{self.id()}.taken")))
        is_taken = probe("this node has the undo", command, lambda result: "" if result.ok else "it has not begun")
        return is_taken & is_undone

    def _commands(self, target: Target, wrapper: str, shell_text: str, stop_file: str | None = None) -> list[Command]:
        if not shell_text:
            return []
        timeout = self.entry(target.plan).timeout
        if target.host is THIS_MACHINE:
            return [Command((*shell_prefix(target, self.listed.at), shell_text), timeout)]
        preparation = []
        kubeconfig = None
        if isinstance(target.host, Worker):
            preparation.append(make_run_dir(target))
        elif target.node.is_api_host:
            kubeconfig = path_in_run_dir(target, f"{self.id()}.kubeconfig")
            preparation.append(_write_kubeconfig(target, kubeconfig))
        argv = (*shell_prefix(target, self.listed.at, kubeconfig), shell_text)
        command = script(wrapper, path_in_run_dir(target, self.id()), *argv, timeout=timeout)
        return [*preparation, replace(command, stop_file=stop_file)]


class _BeforeOutage(PlanStep, base=True):
    phase = Phase.PREPARE


class _BeforeControllers(PlanStep, base=True):
    phase = Phase.OUTAGE


class _AfterVerify(PlanStep, base=True):
    phase = Phase.VERIFY


def _write_kubeconfig(target: Target, path: str) -> Command:
    server = f"https://{target.node.api_server.socket}"
    arguments = (target.host.paths.kubeconfig, path, server, API_SERVER_NAME)
    return script(OWN_KUBECONFIG, *arguments, timeout=target.plan.timeouts.command)


def shell_prefix(target: Target, point: str, kubeconfig: str | None = None) -> tuple[str, ...]:
    """Return the words before the shell text of a step at this point. ``kubeconfig`` replaces the node's usual one."""
    variables = [f"RUNBOOK_RUN={target.inputs.run}"]
    if target.host is not THIS_MACHINE:
        variables.append(f"RUNBOOK_NODE={target.name}")
    if isinstance(target.host, Node):
        variables.append(f"KUBECONFIG={kubeconfig or target.host.paths.kubeconfig}")
        if target.node.is_member and point != BEFORE_OUTAGE:
            in_restore = replace(target, inputs=replace(target.inputs, generation=FIRST_GENERATION))
            variables.append(f"RUNBOOK_OLD_DATA={set_aside_data_dir(in_restore)}")
    return ("env", *variables, "sh", "-c")


@cache
def with_custom_steps(restore: Procedure, listed: tuple[ListedStep, ...]) -> Procedure:
    """Return the restore with these steps at their points. A rollback's generation has none of them."""
    first_of_outage = next(step for step in restore.steps if step.phase is Phase.OUTAGE)
    steps: list[Step] = []
    for step in restore.steps:
        if step is first_of_outage:
            steps += [_BeforeOutage(entry) for entry in listed if entry.at == BEFORE_OUTAGE]
        if Effect.STARTS_CONTROLLERS in step.effects:
            steps += [_BeforeControllers(entry) for entry in listed if entry.at == BEFORE_CONTROLLERS]
        steps.append(step)
    steps += [_AfterVerify(entry) for entry in listed if entry.at == AFTER_VERIFY]
    return replace(restore, steps=tuple(steps))
