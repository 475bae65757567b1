"""Check that the plan's programs are built for the hosts. That an upload runs on this machine says nothing about it."""

from collections.abc import Iterator, Sequence
from pathlib import Path

from runbook.base.text import listed
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Fact, LookingCheck, Surveyed
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.hosts.commands import is_member, is_node, read_only_command, read_only_script
from runbook.hosts.programs import tools
from runbook.hosts.programs.etcd_versions import ARCHITECTURES
from runbook.plan.check import Answers, hosts_that_answered
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.restore.checks.preflight.workspace_programs import uploads_in_use

HEADER_SCRIPT = shell("program_header", "tools.HEADER")
_ELF = "7f454c46"
_MACH_O = ("cffaedfe", "cafebabe")
_ELF_MACHINES = {"3e00": "amd64", "b700": "arm64", "1500": "ppc64le", "0016": "s390x"}
"""The last two of a header's first 20 bytes."""


def _read_header(program: Path) -> str:
    try:
        with program.open("rb") as file:
            return file.read(20).hex()
    except OSError:
        return ""  # a run refuses a file whose checksum it cannot take


def _parse_target_system(header: str) -> str:
    """Return a program's system, such as linux-arm64; "" if it does not tell, as a script does not."""
    digits = "".join(header.split())
    if digits.startswith(_ELF) and digits[-4:] in _ELF_MACHINES:
        return f"linux-{_ELF_MACHINES[digits[-4:]]}"
    return "macOS" if digits.startswith(_MACH_O) else ""


def _has_planned_server(visit: Visit) -> bool:
    """Return True if the plan names an etcd server on this host, for a rollback."""
    plan = visit.target.plan
    return bool(plan.tools.etcd) and is_member(visit.target) and not plan.repair


def _read_server_header(visit: Visit) -> Collecting[Result]:
    return (yield {"header": read_only_script(HEADER_SCRIPT, visit.target.plan.tools.etcd)})["header"]


SERVER_HEADER = Fact(
    "server_header", "the etcd program", Cost.LOCAL, _read_server_header, _has_planned_server, keeps_failures=True
)


class ToolArchitecture(Surveyed, LookingCheck[dict[str, str]], id="ToolArchitecture"):
    """The plan's programs are built for the hosts' architecture."""

    advice = "Use builds for the hosts' architecture in `spec.tools`."
    if_ignored = "the first step that needs such a program fails"
    collectors = (SERVER_HEADER,)

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan brings programs. Other checks start the host's own etcdctl and etcdutl."""
        return bool(plan.tools.upload or plan.tools.etcd)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the host's architecture."""
        return [read_only_command("uname", "-m")] if is_node(target) else ()

    def look(self, plan: Plan, inputs: RunInputs) -> dict[str, str]:
        """Return the system that each tool to upload is built for."""
        directory = plan.tools.upload
        if not directory:
            return {}
        return {
            name: _parse_target_system(_read_header(directory / name)) for name in tools.uploaded_tools(plan, inputs)
        }

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on a program for another architecture.

        A run might otherwise start the wrong program for the first time in the outage.
        """
        upload_systems = self.look_result(answers) or {}
        machines = {node: machine for node, (machine,) in hosts_that_answered(answers, plan.nodes)}
        is_mixed = len({machine.out for machine in machines.values() if machine.ok}) > 1
        for node, machine in machines.items():
            uploads = uploads_in_use(Target(plan, inputs, node))
            systems = {f"{plan.tools.upload}/{name}": upload_systems[name] for name in uploads}
            server_header = SERVER_HEADER.of(answers).get(node)
            if server_header:
                systems[plan.tools.etcd] = _parse_target_system(server_header.out)
            architecture = ARCHITECTURES.get(machine.out.strip())
            needed = f"linux-{architecture}"
            wrong = {path: system for path, system in systems.items() if system not in ("", needed)}
            saw = listed(f"{path} is built for {system}" for path, system in wrong.items())
            if wrong and architecture:
                do = f"replace {listed(wrong)} with the build for {needed}"
                if is_mixed and set(wrong) != {plan.tools.etcd}:
                    do = "the hosts' architectures differ: install the tools on each, and leave spec.tools.upload empty"
                yield self.blocks(node.name, f"the host is {needed}, but {saw}", do)
            elif wrong or (server_header and not server_header.ok):
                saw = f"cannot tell whether {listed(systems)} can run on the host"
                yield self.warns(node.name, saw, "compare `file PROGRAM` with `uname -m` on the host")
            else:
                yield self.ok(node.name, "none of the plan's programs is built for another architecture")
