"""Where a host's etcdctl, etcdutl and crictl come from: uploaded, else installed on the host, else from etcd's image.

A question before the run uses them where they lie, and changes nothing. A run gathers them in its own directory.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from runbook.base.shell import SETTING, Script, load
from runbook.hosts.programs.host_yaml import IN_YAML_SCRIPT
from runbook.plan.plan import Plan
from runbook.plan.step import Command, LocatedProgram, Result, RunInputs, Target

ETCD_TOOLS = ("etcdctl", "etcdutl")
UPLOADABLE = (*ETCD_TOOLS, "crictl")

STORE_OF = SETTING + load(__file__, "runtime_store")
FIND = IN_YAML_SCRIPT + STORE_OF + load(__file__, "find_tool")
RUN_SCRIPT = Script("tools.RUN", FIND + load(__file__, "run_tool"))
WHERE_SCRIPT = Script("tools.WHERE", FIND + load(__file__, "where_tools"))
GATHER_SCRIPT = Script("GATHER_TOOLS", FIND + load(__file__, "gather_tools"))
WITH_CRICTL_SCRIPT = load(__file__, "with_crictl", "tools.WITH_CRICTL")


@dataclass(frozen=True)
class FoundTool:
    """A program on a host. ``version`` is "" if it does not run.

    ``origin`` is ``host``, ``image``, or ``unopened``: the host has etcd's image but no container of it, so only a run
    can look inside, and ``path`` is "".
    """

    origin: str
    version: str
    path: str


def tools_in_directory(directory: Path) -> tuple[str, ...]:
    """Return the tools in a directory on this machine. A broken link counts, so that it is reported later."""
    try:
        names = {path.name for path in directory.iterdir()}
    except OSError:
        return ()
    return tuple(name for name in UPLOADABLE if name in names)


def checksums(inputs: RunInputs) -> dict[str, str]:
    """Return the SHA-256 of each tool, "" for one that is not uploaded."""
    return {"etcdctl": inputs.etcdctl_sha256, "etcdutl": inputs.etcdutl_sha256, "crictl": inputs.crictl_sha256}


def as_journalled(inputs: RunInputs, header: Mapping[str, Any]) -> RunInputs:
    """Return the binding with the tools that the first line of a run's journal names."""
    sums = {f"{name}_sha256": header.get(f"{name}_sha256", "") for name in UPLOADABLE}
    return replace(inputs, gathers_tools=header.get("gathers_tools") is True, **sums)


def uploaded_tools(plan: Plan, inputs: RunInputs) -> tuple[str, ...]:
    """Return the tools that a run uploads; etcd's two as long as the directory has not been read."""
    if not plan.tools.upload:
        return ()
    return tuple(name for name, sha256 in checksums(inputs).items() if sha256) or ETCD_TOOLS


def tools_from_hosts(plan: Plan, inputs: RunInputs) -> tuple[str, ...]:
    """Return those of etcd's tools that each host must provide."""
    return tuple(name for name in ETCD_TOOLS if name not in uploaded_tools(plan, inputs))


def planned_program(plan: Plan, name: str) -> str:
    """Return the plan's name or path for a program on the hosts."""
    return {"etcdctl": plan.tools.etcdctl, "etcdutl": plan.tools.etcdutl}.get(name, name)


def early_argv(target: Target, name: str, port: int | None = None, *, known_path: str = "") -> tuple[str, ...]:
    """Return the words that start etcdctl or etcdutl without a run's directory.

    ``port``: etcdctl asks the host's own member, which listens there. ``known_path`` is from :func:`parse_located`, and
    spares the search while the tool is still there.
    """
    run = ("sh", "-c", RUN_SCRIPT, "runbook", name, _manifests_directory(target))
    program = planned_program(target.plan, name)
    if known_path:
        program = f"{program}\n:{known_path}"
    elif name == "etcdctl":  # etcdutl is seldom needed, and must fit the manifest of the moment
        program = LocatedProgram(program)
        program.locate_command = Command((*run, "", str(program)), 5.0, changes=False)
    return (*run, str(port or ""), program)


def staged_path(target: Target, name: str) -> str:
    """Return the path of the run's etcdctl or etcdutl; the plan's name for it in a run that gathers no tools."""
    if target.inputs.gathers_tools or name in uploaded_tools(target.plan, target.inputs):
        return f"{tools_directory(target)}/{name}"
    return planned_program(target.plan, name)


def tools_directory(target: Target) -> str:
    """Return the run's directory for tools on the host."""
    return f"{target.run_dir}/tools"


def gather(target: Target) -> list[Command]:
    """Return the command that puts the tools which are not uploaded into the run's directory, if there are any."""
    names = tools_from_hosts(target.plan, target.inputs) if target.inputs.gathers_tools else ()
    words = (tools_directory(target), _manifests_directory(target), *_name_and_program_words(target, names))
    return [Command(("sh", "-c", GATHER_SCRIPT, "runbook", *words), target.plan.timeouts.restore)] if names else []


def crictl_timeout(plan: Plan) -> int:
    """Return the seconds for one call of crictl: a sixth of ``timeouts.command``, as a script makes several calls."""
    return max(2, math.ceil(plan.timeouts.command / 6))


def with_crictl(target: Target, command: Command) -> Command:
    """Return the command with the plan's time limit for crictl. It also finds an uploaded crictl, once that is staged.

    The limit applies to the calls in a script; see ``static_pods/crictl_timeout.sh``.
    """
    command = replace(command, environment=(f"CRICTL_SECONDS={crictl_timeout(target.plan)}",))
    if "crictl" not in uploaded_tools(target.plan, target.inputs):
        return command
    return replace(command, argv=("sh", "-c", WITH_CRICTL_SCRIPT, "runbook", tools_directory(target), *command.argv))


def locate_question(target: Target, names: Sequence[str] = ETCD_TOOLS) -> Command:
    """Return the question for the programs that a run would use on this host; see :func:`parse_located`."""
    return Command(
        ("sh", "-c", WHERE_SCRIPT, "runbook", _manifests_directory(target), *_name_and_program_words(target, names)),
        20.0,
        changes=False,
    )


def parse_located(result: Result) -> dict[str, FoundTool]:
    """Parse the answer to :func:`locate_question`, by program. Missing programs and invalid lines are left out."""
    programs = {}
    for line in filter(str.isprintable, result.out.splitlines()):
        match line.split(" ", 3):
            case [name, origin, version, path] if origin in ("host", "image", "unopened"):
                programs[name] = FoundTool(origin, "" if version == "-" else version, "" if path == "-" else path)
    return programs


def _manifests_directory(target: Target) -> str:
    """Return the directory whose etcd.yaml names etcd's image; "" if etcd runs as a unit.

    A new machine has that file only in the run's directory.
    """
    if target.plan.fresh_hosts:
        return f"{target.run_dir}/manifests"
    return "" if target.plan.runs_as.etcd_unit else target.node.paths.manifests


def _name_and_program_words(target: Target, names: Sequence[str]) -> list[str]:
    return [word for name in names for word in (name, planned_program(target.plan, name))]
