"""Check the programs on the hosts: installed, with the options that the steps need, and in matching versions."""

import os
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath

from runbook.base import untrusted
from runbook.base.pasting import format_command
from runbook.base.text import listed, printable
from runbook.control_plane.checks.facts.cluster import STATUS, member_statuses
from runbook.control_plane.checks.facts.host import CONFIG, bundled_control_plane, member_configs
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Fact, LookingCheck, Surveyed, on_members
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.hosts.commands import (
    has_pods,
    is_api_host,
    is_member,
    is_node,
    read_only_command,
    read_only_script,
    runtime_command,
    ssh_command,
)
from runbook.hosts.programs import clients, tools
from runbook.hosts.programs import etcd as parse
from runbook.hosts.programs.etcd_versions import (
    BUMP_SINCE,
    OLDEST,
    Version,
    describe_too_old,
    format_version,
    known_bugs,
    recommended_version,
    release_download,
)
from runbook.hosts.programs.host_config import MemberConfig
from runbook.hosts.programs.tested_versions import describe_untested, find_too_old
from runbook.plan import check_ids
from runbook.plan.check import Answers, hosts_that_answered, plan_hosts
from runbook.plan.finding import SETTLED_BY_RESTORE, Finding, Rank, Severity, TriageAdvice
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.unknown_answer import describe_failure

COMMON_PROGRAMS = {
    "sh": "dash",
    "systemctl": "systemd",
    **dict.fromkeys(("setsid", "flock"), "util-linux"),
    **dict.fromkeys(("timeout", "install", "touch", "rm", "cat", "date", "stat", "mkdir", "rmdir"), "coreutils"),
    **dict.fromkeys(("sync", "mv", "head", "tail"), "coreutils"),
}
"""The programs that every host needs, each with its package."""
CONTROL_PLANE_PROGRAMS = {
    "crictl": "cri-tools",
    "kubectl": "kubectl",
    "ss": "iproute2 (iproute on Red Hat)",
    "cmp": "diffutils",
    "find": "findutils",
    "grep": "grep",
    "sed": "sed",
    "awk": "gawk",
    "getent": "libc-bin (glibc-common on Red Hat)",
    "openssl|sha256sum": "openssl",
    **dict.fromkeys(("ionice", "mountpoint"), "util-linux"),
    **dict.fromkeys(("cp", "ln", "ls", "chown", "chmod", "readlink", "nice", "tr", "od", "base64"), "coreutils"),
}
"""The programs that a control-plane host needs as well."""

MISSING_TOOLS_SCRIPT = shell("missing_tools", "tools.MISSING")

MISSING_OPTIONS_SCRIPT = shell("missing_options", "tools.OPTIONS")
_IMAGE_TAG = "3.5.21-0"
"""One that kubeadm uses, so its registry has it."""
_REPLACE_PROGRAMS = (
    '[ -e "$0.old" ] || cp -a "$0" "$0.old" && tar -xo -C "${0%/*}" && systemctl try-restart --no-block "$1"'
)


def system_program_questions(target: Target) -> list[Command]:
    """Return the questions for the programs that a host lacks, and for the options that its programs lack."""
    if not is_node(target):
        return [
            read_only_script(MISSING_TOOLS_SCRIPT, *COMMON_PROGRAMS),
            read_only_script(MISSING_OPTIONS_SCRIPT, "worker"),
        ]
    is_needed = {"kubectl": is_api_host(target), "crictl": has_pods(target)}
    programs = [name for name in CONTROL_PLANE_PROGRAMS if is_needed.get(name, True)]
    return [
        read_only_script(MISSING_TOOLS_SCRIPT, *COMMON_PROGRAMS, *programs),
        read_only_script(MISSING_OPTIONS_SCRIPT, "node"),
    ]


def inventory_questions(target: Target) -> list[Command]:
    """Return the questions for all programs that a restore needs on a host; see :func:`find_missing_programs`."""
    questions = system_program_questions(target)
    return [*questions, tools.locate_question(target)] if is_member(target) else questions


@dataclass(frozen=True)
class MissingPrograms:
    """The programs that a restore would miss on a host, and how to provide them."""

    programs: tuple[str, ...]
    do: str

    def __str__(self) -> str:
        return f"a restore would lack {listed(self.programs)} on the host: {self.do}"


def find_missing_programs(
    answers: Sequence[Result],
    uploads: Collection[str] = (),
    version: Version | None = None,
    machine: str = "",
    *,
    has_image: bool = True,
) -> MissingPrograms | None:
    """Judge the answers to :func:`inventory_questions`; None if nothing is known to be missing.

    ``uploads`` are brought along. With etcd's ``version`` and the ``machine``, the advice has the exact download.
    """
    programs, options, *searches = answers
    missing = [name for name in programs.out.split() if name not in uploads]
    missing += [line for line in options.out.splitlines() if line]
    missing_of_etcd: list[str] = []
    for search in searches:
        if search.ok:
            available = {*tools.parse_located(search), *uploads}
            missing_of_etcd += [name for name in tools.ETCD_TOOLS if name not in available]
    remedies = []
    if packages := dict.fromkeys((COMMON_PROGRAMS | CONTROL_PLANE_PROGRAMS).get(name, "coreutils") for name in missing):
        noun = "packages" if len(packages) > 1 else "package"
        remedies.append(f"install the {noun} {listed(packages)} on the host")
    if "crictl" in missing:
        remedies.append("or put crictl into a directory on this machine, and set spec.tools.upload to that directory")
    if missing_of_etcd:
        why = "etcd's image does not provide" if has_image else "etcd is a systemd service, and the host has no"
        remedies.append(f"{why} {listed(missing_of_etcd)}: {_advise_on_upload(version, machine)}")
    if not remedies:
        return None
    return MissingPrograms(tuple(printable(name[:200]) for name in (*missing, *missing_of_etcd)), "; ".join(remedies))


def _advise_on_upload(version: Version | None, machine: str) -> str:
    """Return how to let runbook upload etcdctl and etcdutl, with the exact download command if possible."""
    command, directory = release_download(version, machine) if version else ("", "")
    if command:
        return f"on this machine, run `{command}`, and set spec.tools.upload to {directory}"
    return (
        "set spec.tools.upload to a directory on this machine with etcdctl and etcdutl, in the same version as the "
        "cluster's etcd (Debian's package is etcd-client)"
    )


@dataclass(frozen=True)
class Programs:
    """Which of etcd's tools a host has, and for which ``machine`` others must be built."""

    etcd_tools: Mapping[str, tools.FoundTool]
    machine: str
    search: Result
    """The answer that shows the tools."""


def _collect_programs(visit: Visit) -> Collecting[Programs]:
    answers = yield {"search": tools.locate_question(visit.target), "machine": read_only_command("uname", "-m")}
    return Programs(tools.parse_located(answers["search"]), answers["machine"].out.strip(), answers["search"])


PROGRAMS = Fact("programs", "etcd's tools", Cost.LOCAL, _collect_programs, on_members)


class ToolsInstalled(Surveyed, id="Tools"):
    """Every host has the programs that the steps need."""

    advice = "Install the package that the message names, or upload the program with `spec.tools.upload`."
    if_ignored = "a step fails because the program is missing, possibly while the cluster is down"
    collectors = (PROGRAMS, CONFIG, STATUS)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask which programs and options are missing for the host's part in the plan."""
        return system_program_questions(target)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on missing tools, unless they are uploaded or etcd's image has them."""
        has_image = not plan.runs_as.etcd_unit
        for host, (missing_programs, missing_options) in hosts_that_answered(answers, plan_hosts(plan)):
            results = [missing_programs, missing_options]
            version = None
            machine = ""
            etcd_tools: Mapping[str, tools.FoundTool] = {}
            if isinstance(host, Node) and host.is_member:
                version = _find_etcd_version(answers, host)
                programs = PROGRAMS.of(answers)[host]
                machine = programs.machine
                # For an etcd that is too old, the check of the versions says how it is replaced, with its tools.
                is_too_old = version and version < OLDEST and not plan.repair
                if not is_too_old:
                    results.append(programs.search)
                    etcd_tools = programs.etcd_tools
            if failure := next((result for result in results if not result.ok), None):
                saw = f"cannot find out which tools the host has: {failure.tail()}"
                do = f"check the host's PATH: {ssh_command(host, 'sh', '-c', 'echo $PATH')}"
                yield self.blocks(host.name, saw, do)
            elif lack := find_missing_programs(
                results, tools.uploaded_tools(plan, inputs), version, machine, has_image=has_image
            ):
                yield self.blocks(host.name, f"missing on the host: {listed(lack.programs)}", lack.do)
            else:
                in_image = {name for name, tool in etcd_tools.items() if tool.origin != "host"}
                taken = listed(name for name in tools.tools_from_hosts(plan, inputs) if name in in_image)
                yield self.ok(host.name, f"etcd's image provides {taken}" if taken else "all tools are installed")


RESTORE_HELP = ("snapshot", "restore", "--help")
HASHKV_HELP = ("endpoint", "hashkv", "--help")
OPTION_QUESTIONS = {
    "hashkv": ("etcdctl", *HASHKV_HELP),
    "version": ("etcdctl", "version"),
    "restore": ("etcdutl", *RESTORE_HELP),
}
"""By their fields in :class:`ToolHelp`."""


@dataclass(frozen=True)
class ToolHelp:
    """What etcdctl and etcdutl print about themselves; None for a tool that was not asked."""

    hashkv: Result | None = None
    version: Result | None = None
    restore: Result | None = None


def _hosts_tools(target: Target) -> tuple[str, ...]:
    """Return the tools that are not uploaded."""
    return tools.tools_from_hosts(target.plan, target.inputs) if is_member(target) else ()


def _uses_hosts_tools(visit: Visit) -> bool:
    return any(name in tools.ETCD_TOOLS for name in _hosts_tools(visit.target))


def _restore_help_question(target: Target, known_path: str = "") -> Command:
    return read_only_command(*tools.early_argv(target, "etcdutl", known_path=known_path), *RESTORE_HELP)


def _ask_for_help(visit: Visit) -> Collecting[ToolHelp]:
    """Ask etcdctl and etcdutl for their help texts.

    Etcdctl gets all flags that the steps use. Etcdutl is asked only once its path is known, because a second search
    would start many programs.
    """
    target = visit.target
    answers: dict[str, Result] = {}
    if "etcdctl" in _hosts_tools(target):
        answers |= yield {
            "hashkv": clients.etcdctl(target, *HASHKV_HELP, early=True),
            "version": clients.etcdctl(target, "version", early=True),
        }
    if "etcdutl" in _hosts_tools(target):
        programs = yield from PROGRAMS.collect(visit)
        etcdutl = programs.etcd_tools.get("etcdutl")
        answers |= yield {"restore": _restore_help_question(target, etcdutl.path if etcdutl else "")}
    return ToolHelp(**answers)


TOOL_HELP = Fact(
    "tool_help",
    "the options of etcd's tools",
    Cost.LOCAL,
    _ask_for_help,
    _uses_hosts_tools,
    lambda target: [_restore_help_question(target)] if "etcdutl" in _hosts_tools(target) else [],
    keeps_failures=True,
)


def _upload_questions(plan: Plan, inputs: RunInputs) -> dict[str, Command]:
    uploads = tools.uploaded_tools(plan, inputs)
    return {
        name: read_only_command(f"{plan.tools.upload}/{tool}", *words)
        for name, (tool, *words) in OPTION_QUESTIONS.items()
        if tool in uploads
    }


class EtcdTools(Surveyed, LookingCheck[Sequence[str]], id=check_ids.ETCD_TOOLS):
    """Etcdctl and etcdutl have all options that the steps need."""

    advice = "Set `spec.tools.upload` to a directory with newer tools."
    if_ignored = "the preparation fails, or the run cannot verify the restored etcd and halts with the cluster down"
    collectors = (PROGRAMS, TOOL_HELP)

    def local_commands(self, plan: Plan, inputs: RunInputs) -> Sequence[Command]:
        """Ask for the help texts of the tools that will be uploaded, if they run on this machine."""
        return list(_upload_questions(plan, inputs).values())

    def look(self, plan: Plan, inputs: RunInputs) -> Sequence[str]:
        """Return the tools to upload that are not executable files."""
        if not plan.tools.upload:
            return ()
        files = [plan.tools.upload / name for name in tools.uploaded_tools(plan, inputs)]
        return [str(file) for file in files if not (file.is_file() and os.access(file, os.X_OK))]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on tools that lack an option.

        Without the flags for the revision bump, a restore to an old revision would leave every watch stale.
        """
        if tools.uploaded_tools(plan, inputs):
            yield from self._judge_uploads(plan, inputs, answers)
        not_uploaded = tools.tools_from_hosts(plan, inputs)
        for node, help_texts in TOOL_HELP.of(answers).items():
            installed = PROGRAMS.of(answers)[node].etcd_tools
            # The check of all tools reports a missing one. In place of an unopened image, another tool has answered.
            usable = [name for name, tool in installed.items() if name in not_uploaded and tool.origin != "unopened"]
            if usable:
                yield self._judge_options(plan, node.name, usable, help_texts)

    def _judge_uploads(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        results = dict(zip(_upload_questions(plan, inputs), answers[""], strict=True))
        if unusable := self.look_result(answers):
            do = f"put the tools there, and make them executable: {format_command(t'chmod +x {plan.tools.upload}/*tl')}"
            yield self.blocks("", f"missing on this machine, or not executable: {listed(unusable)}", do)
        elif any(result.code in (126, 127) for result in results.values()):
            saw = f"etcd's tools in {plan.tools.upload} do not run on this machine, so their options were not checked"
            do = (
                "no action needed if they are built for the hosts' system, "
                "and have the same version as the cluster's etcd"
            )
            yield self.warns("", saw, do)
        elif results:
            yield self._judge_options(plan, "", tools.uploaded_tools(plan, inputs), ToolHelp(**results))

    def _judge_options(self, plan: Plan, host: str, names: Collection[str], help_texts: ToolHelp) -> Finding:
        """Judge only the tools with these names."""
        hashkv = help_texts.hashkv if "etcdctl" in names else None
        version = help_texts.version if "etcdctl" in names else None
        restore = help_texts.restore if "etcdutl" in names else None
        wanted = ["--initial-cluster-token", "--initial-advertise-peer-urls", "--skip-hash-check"]
        if plan.as_restore.cluster.bump_revision:
            wanted += ["--bump-revision", "--mark-compacted"]
        absent = [option for option in wanted if restore and option not in restore.out + restore.err]
        do = (
            "set spec.tools.upload to a directory on this machine with newer tools: etcdctl and etcdutl from the "
            "latest patch release of the cluster's etcd version"
        )
        if restore and len(absent) == len(wanted):
            saw = f"`etcdutl snapshot restore --help` shows none of the options that runbook needs: {restore.tail()}"
            return self.blocks(host, saw, do)
        if absent:
            since = f" (available since {format_version(BUMP_SINCE)})" if plan.as_restore.cluster.bump_revision else ""
            return self.blocks(host, f"`etcdutl snapshot restore` has no {listed(absent)}{since}", do)
        if version and not version.ok:
            saw = f"etcdctl fails: {describe_failure(version)}"
            return self.blocks(host, saw, f"try `etcdctl version` on the host; or {do}")
        if hashkv and "--rev" not in hashkv.out + hashkv.err:
            return self.blocks(host, f"`etcdctl endpoint hashkv` has no --rev: {hashkv.tail()}", do)
        return self.ok(
            host, f"all required options are available in {listed(name for name in tools.ETCD_TOOLS if name in names)}"
        )


class EtcdVersion(Surveyed, id="EtcdVersion"):
    """Etcd and its tools have matching versions without known bugs."""

    advice = "Set `spec.tools.upload` to a directory with tools of etcd's version."
    if_ignored = "etcd may refuse the restored data, and the run halts with the cluster down"
    collectors = (PROGRAMS, CONFIG, STATUS)

    def local_commands(self, plan: Plan, inputs: RunInputs) -> Sequence[Command]:
        """Ask for the versions of the tools that will be uploaded."""
        uploads = tools.uploaded_tools(plan, inputs)
        return [
            read_only_command(f"{plan.tools.upload}/{name}", "version") for name in tools.ETCD_TOOLS if name in uploads
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Compare the versions of etcd and its tools.

        The tools must have the major and minor version of the etcd that will run on the data.
        """
        upload_versions = [_parse_tool_version(result.out) for result in answers[""]]
        not_uploaded = tools.tools_from_hosts(plan, inputs)
        reported: dict[str, Version] = {}
        guessed: dict[str, Version] = {}
        for node, state in STATUS.of(answers).items():
            programs = PROGRAMS.of(answers)[node]
            server = _find_etcd_version(answers, node)
            if server is None:
                if not plan.runs_as.etcd_unit:  # the check of the units reports that etcd's program is not there
                    yield self._warn_of_unknown_version(plan, node)
                continue
            if server < OLDEST and (member := member_configs(answers).get(node)) and not plan.repair:
                commands = upgrade_commands(node, member, programs.machine)
                do = "upgrade etcd, one member at a time"
                advice = TriageAdvice(f"{do}: {' && '.join(commands)}", do, commands)
                yield self.blocks(node.name, describe_too_old(format_version(server)), advice)
                continue
            if state.status and parse_version(state.status.version):
                reported[node.name] = server
                evidence = ""
            else:
                guessed[node.name] = server
                evidence = f" according to its {'program' if plan.runs_as.etcd_unit else 'image'}"
            host_versions = [
                parse_version(tool.version) for name, tool in programs.etcd_tools.items() if name in not_uploaded
            ]
            tool_versions = [version for version in (*upload_versions, *host_versions) if version]
            yield self._judge_versions(node, server, tool_versions, evidence)
        running = reported or guessed  # an image's tag may be older than its program
        if len(set(running.values())) > 1:
            versions = listed(f"{host} {format_version(version)}" for host, version in running.items())
            do = "after this run, finish the etcd upgrade"
            yield self.warns(
                "", f"the hosts run different versions of etcd: {versions}", do, SETTLED_BY_RESTORE, rank=Rank.MINOR
            )

    def _warn_of_unknown_version(self, plan: Plan, node: Node) -> Finding:
        show_tool = ssh_command(node, plan.tools.etcdutl, "version")
        if unit := plan.runs_as.etcd_unit:
            origin = f"the program that {unit} starts"
            show_origin = ssh_command(node, "systemctl", "cat", unit)
        else:
            origin = "the image in etcd.yaml"
            show_origin = runtime_command(node, "crictl", "ps", "--name", "etcd")
        saw = f"etcd's version is unknown: neither {origin} nor the etcd member shows it"
        do = f"compare the version of {origin} with that of etcdutl: {show_origin}, and {show_tool}"
        return self.warns(node.name, saw, do)

    def _judge_versions(self, node: Node, server: Version, tool_versions: Sequence[Version], evidence: str) -> Finding:
        series = f"{server[0]}.{server[1]}"
        if mismatched := {format_version(version) for version in tool_versions if version[:2] != server[:2]}:
            saw = f"etcdctl or etcdutl is {listed(sorted(mismatched))}, but etcd is {format_version(server)}{evidence}"
            do = f"set spec.tools.upload to a directory on this machine with etcdctl and etcdutl {series}"
            return self.blocks(node.name, saw, do)
        if bugs := known_bugs(server, *tool_versions):
            saw = f"etcd is {format_version(server)}{evidence}; etcd or its tools have known bugs: {'; '.join(bugs)}"
            do = f"after this run, upgrade etcd and its tools to {format_version(recommended_version(server))} or later"
            return self.warns(node.name, saw, do, SETTLED_BY_RESTORE, rank=Rank.MINOR)
        return self.ok(node.name, f"etcd and its tools are {series} (etcd {format_version(server)}{evidence})")


def _parse_tool_version(text: str) -> Version | None:
    try:
        return parse.parse_version(text)
    except untrusted.ParseError:
        return None


def parse_version(number: str) -> Version | None:
    """Parse a version of etcd; None if it is none."""
    return _parse_tool_version(f"etcd version: {number}")


def _find_etcd_version(answers: Answers, node: Node) -> Version | None:
    """Return the version that the member reports, or else that in its image's tag: ``3.5.16-0`` is etcd 3.5.16."""
    for source in (member_statuses(answers).get(node), member_configs(answers).get(node)):
        if source and (version := parse_version(source.version)):
            return version
    return None


def upgrade_commands(node: Node, member: MemberConfig, machine: str) -> tuple[str, ...]:
    """Return the commands that give a member etcd 3.5. ``machine`` is as ``uname -m`` prints it."""
    if not member.unit:
        retag = f"s|(image: .*etcd[^:]*):v?3[.][0-9.-]+|\\1:{_IMAGE_TAG}|"
        manifest = PurePosixPath(member.origin)
        copy = manifest.parent.parent / f"{manifest.name}.old"  # the kubelet would start a copy in its directory
        save = ssh_command(node, "cp", "-p", "--backup=numbered", member.origin, str(copy))
        return (f"{save} && {ssh_command(node, 'sed', '-E', '-i', '--follow-symlinks', retag, member.origin)}",)
    download, directory = release_download(OLDEST, machine)
    receive = ssh_command(node, "sh", "-c", _REPLACE_PROGRAMS, member.program, member.unit)
    send = f"tar -c -C {directory or 'DIRECTORY_OF_ETCD_3.5'} etcd etcdctl etcdutl | {receive}"
    return (download, send) if download else (send,)


class NewerVersions(Surveyed, id="NewerVersions"):
    """Kubernetes and etcd are no newer than the tested versions."""

    advice = "Continue, and upgrade runbook when you have time."
    severity = Severity.WARNS
    collectors = (CONFIG, STATUS)

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select all hosts, unless they are new machines, which get the bundle's images."""
        return not plan.fresh_hosts

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Yield one finding for the whole cluster, which names the untested versions."""
        kubernetes = []
        etcd = []
        if plan.fresh_hosts and (plane := bundled_control_plane(plan)):
            kubernetes.append(plane.api.version)
            etcd.append(plane.member.version)
        for config in CONFIG.of(answers).values():
            if config.api:
                kubernetes.append(config.api.version)
            if config.member:
                etcd.append(config.member.version)
        etcd += [status.version for status in member_statuses(answers).values()]
        if find_too_old(etcd) and not plan.repair:
            return  # the check of etcd's version refuses the restore
        if saw := describe_untested(kubernetes=kubernetes, etcd=etcd):
            yield self.warns(
                "",
                saw,
                f"go on, and upgrade {'etcd' if find_too_old(etcd) else 'runbook'} when there is time",
                rank=Rank.MINOR,
            )
        else:
            yield self.ok("", "no host shows a version that is newer than the tested ones")
