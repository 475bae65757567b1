"""Check that programs can run in a run's directory. Hardened hosts mount ``/var`` with noexec."""

from collections.abc import Iterator, Mapping, Sequence

from runbook.base.text import listed, printable
from runbook.control_plane.checks.facts.host import bundled_control_plane
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Fact, Surveyed
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.hosts.commands import is_node, read_only_script, ssh_command
from runbook.hosts.programs import tools
from runbook.plan.check import Answers, hosts_that_answered
from runbook.plan.finding import Finding
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Command, Result, RunInputs, Target

NOEXEC_SCRIPT = shell("noexec_mount", "workspace.NOEXEC")


def noexec_question(target: Target) -> Command:
    """Return the question that prints the mount point of the workspace if it has noexec."""
    return read_only_script(NOEXEC_SCRIPT, target.node.paths.workspace)


def describe_noexec(node: Node, answer: Result) -> str:
    """Describe the mount in an answer to :func:`noexec_question`; "" if programs can run there."""
    return f"{node.paths.workspace} is on a file system with noexec" if answer.ok and answer.out.strip() else ""


def advise_remount(node: Node, answer: Result) -> str:
    """Return the advice that lets programs run on that mount."""
    command = ssh_command(node, "mount", "-o", "remount,bind,exec", printable(answer.out.strip()))
    return f"allow programs to run there until `runbook finish`: {command}"


def advise_move_or_remount(node: Node, answer: Result) -> str:
    """Return the advice before a run, while the plan can still be changed."""
    return f"set spec.paths.workspace to a directory without noexec, or {advise_remount(node, answer)}"


def _search_tools(visit: Visit) -> Collecting[Mapping[str, tools.FoundTool]]:
    return tools.parse_located((yield {"search": tools.locate_question(visit.target)})["search"])


TOOL_ORIGINS = Fact(
    "tool_origins",
    "etcd's tools",
    Cost.LOCAL,
    _search_tools,
    lambda visit: _needs_etcds_tools(visit.target),
    keeps_failures=True,
)


class WorkspacePrograms(Surveyed, id="WorkspacePrograms"):
    """The tools can run in runbook's workspace on the hosts."""

    advice = "Set `spec.paths.workspace` to a directory on a file system without noexec."
    if_ignored = "the first step that needs such a tool fails"
    collectors = (TOOL_ORIGINS,)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the workspace's mount."""
        return [noexec_question(target)] if is_node(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block if copied tools cannot run in the workspace.

        The host's own tools are only linked, so they run in any case.
        """
        for node, (mount,) in hosts_that_answered(answers, plan.nodes):
            copied = listed(_list_copied_tools(Target(plan, inputs, node), TOOL_ORIGINS.of(answers).get(node)))
            if copied and (why := describe_noexec(node, mount)):
                yield self.blocks(
                    node.name, f"{why}, so {copied} cannot run there", advise_move_or_remount(node, mount)
                )
            elif copied and not mount.ok:
                saw = f"cannot tell whether {node.paths.workspace} is on a file system with noexec: {mount.tail(1)}"
                yield self.warns(node.name, saw, "install findmnt, or look for noexec in /proc/mounts")
            else:
                yield self.ok(node.name, "no noexec mount keeps the tools from running")


def _needs_etcds_tools(target: Target) -> bool:
    """Return True if the run puts etcd's tools into its directory on this host.

    A repair starts etcdctl where it is installed.
    """
    return target.node.is_member and not target.plan.repair


def uploads_in_use(target: Target) -> list[str]:
    """Return the uploaded tools that a run starts on this host."""
    return [
        name
        for name in tools.uploaded_tools(target.plan, target.inputs)
        if _needs_etcds_tools(target) or name not in tools.ETCD_TOOLS
    ]


def _list_copied_tools(target: Target, origins: Mapping[str, tools.FoundTool] | None) -> list[str]:
    """Return the tools that would run from a copy in the run's directory. Without ``origins``, only uploads do."""
    names = uploads_in_use(target)
    if origins is not None:
        not_uploaded = tools.tools_from_hosts(target.plan, target.inputs)
        names += [name for name in not_uploaded if _is_from_image(target.plan, name, origins.get(name))]
    return names


def _is_from_image(plan: Plan, name: str, tool: tools.FoundTool | None) -> bool:
    """Return True if the tool will be copied from etcd's image.

    A new machine does not know its image yet. It keeps its own tool if the plan names it, or its series fits.
    """
    if not (plan.fresh_hosts and (plane := bundled_control_plane(plan))):
        return bool(tool and tool.origin != "host")
    fits = tool and tool.version.split(".")[:2] == plane.member.version.split(".")[:2]
    return not (fits or tools.planned_program(plan, name).startswith("/"))
