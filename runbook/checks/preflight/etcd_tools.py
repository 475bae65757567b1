"""Check the programs on the hosts: installed, with the options that the steps need, and in matching versions."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass

from runbook.base import untrusted
from runbook.base.text import listed, printable
from runbook.checks.facts.cluster import STATUS, answering
from runbook.checks.facts.host import CONFIG, member_configs, plane_of
from runbook.checks.scripts import shell
from runbook.checks.surveyed import Fact, Surveyed, looked, on_members
from runbook.cluster import clients, tools
from runbook.cluster import etcd as parse
from runbook.cluster.etcd_versions import BUMP_SINCE, OLDEST, Version, better, dots, faults, release, too_old
from runbook.cluster.host_config import MemberConfig
from runbook.cluster.tested_versions import older, untested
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
from runbook.model import check_ids
from runbook.model.check import Answers, hosts_that_answered, plan_hosts
from runbook.model.finding import ADVICE_FOR_LATER, Finding, Severity, TriageAdvice
from runbook.model.plan import Node, Plan, Worker
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.survey.collecting import Collecting, Cost, Visit

COMMON = {
    "sh": "dash",
    "systemctl": "systemd",
    **dict.fromkeys(("setsid", "flock"), "util-linux"),
    **dict.fromkeys(("timeout", "install", "touch", "rm", "cat", "date", "stat", "mkdir", "rmdir"), "coreutils"),
    **dict.fromkeys(("sync", "mv", "head", "tail"), "coreutils"),
}
"""The programs that every host needs, each with its package."""
NODES = {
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

MISSING = shell("missing_tools", "tools.MISSING")

OPTIONS = shell("missing_options", "tools.OPTIONS")
_IMAGE_TAG = "3.5.21-0"
"""One that kubeadm uses, so its registry has it."""
_REPLACE = '[ -e "$0.old" ] || cp -a "$0" "$0.old" && tar -xo -C "${0%/*}" && systemctl try-restart --no-block "$1"'


def inventory(target: Target) -> list[Command]:
    """Return the questions for all programs that a restore needs on a host; see :func:`lacks`."""
    if not is_node(target):
        return [read_only_script(MISSING, *COMMON), read_only_script(OPTIONS, "worker")]
    needed = {"kubectl": is_api_host(target), "crictl": has_pods(target)}
    programs = [name for name in NODES if needed.get(name, True)]
    return [
        read_only_script(MISSING, *COMMON, *programs),
        read_only_script(OPTIONS, "node"),
        *([tools.where(target)] if is_member(target) else []),
    ]


@dataclass(frozen=True)
class Lack:
    """The programs that a restore would miss on a host, and how to provide them."""

    programs: tuple[str, ...]
    do: str

    def __str__(self) -> str:
        return f"a restore would lack {listed(self.programs)} on the host: {self.do}"


def lacks(
    answers: Sequence[Result],
    uploads: Collection[str] = (),
    version: Version | None = None,
    machine: str = "",
    *,
    has_image: bool = True,
) -> Lack | None:
    """Judge the answers to :func:`inventory`; None if nothing is known to be missing.

    ``uploads`` are brought along. With etcd's ``version`` and the ``machine``, the advice has the exact download.
    """
    missing, options, *where = answers
    gone = [name for name in missing.out.split() if name not in uploads] + list(filter(None, options.out.splitlines()))
    etcd = [name for r in where if r.ok for name in tools.ETCD_TOOLS if name not in (*tools.found(r), *uploads)]
    todo = []
    if packages := dict.fromkeys((COMMON | NODES).get(name, "coreutils") for name in gone):
        todo.append(f"install the package{'s' * (len(packages) > 1)} {listed(packages)} on the host")
    if "crictl" in gone:
        todo.append("or put crictl into a directory on this machine, and set spec.tools.upload to that directory")
    if etcd:
        why = "etcd's image does not provide" if has_image else "etcd is a systemd service, and the host has no"
        todo.append(f"{why} {listed(etcd)}: {_upload(version, machine)}")
    return Lack(tuple(printable(name[:200]) for name in (*gone, *etcd)), "; ".join(todo)) if todo else None


def _upload(version: Version | None, machine: str) -> str:
    """Return how to let runbook upload etcdctl and etcdutl, with the exact download command if possible."""
    command, directory = release(version, machine) if version else ("", "")
    if command:
        return f"on this machine, run `{command}`, and set spec.tools.upload to {directory}"
    return (
        "set spec.tools.upload to a directory on this machine with etcdctl and etcdutl, in the same version as the "
        "cluster's etcd (Debian's package is etcd-client)"
    )


@dataclass(frozen=True)
class Programs:
    """Which of etcd's tools a host has, and for which ``machine`` others must be built."""

    of_etcd: Mapping[str, tools.Found]
    machine: str


def _programs(visit: Visit) -> Collecting[Programs]:
    said = yield {"where": tools.where(visit.target), "machine": read_only_command("uname", "-m")}
    return Programs(tools.found(said["where"]), said["machine"].out.strip())


PROGRAMS = Fact("programs", "etcd's tools", Cost.LOCAL, _programs, on_members)


class Tools(Surveyed, id="Tools"):
    """Every host has the programs that the steps need."""

    advice = "Install the package that the message names, or upload the program with `spec.tools.upload`."
    if_ignored = "a step fails for lack of the program, possibly with the cluster down"
    collectors = (PROGRAMS, CONFIG, STATUS)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Which programs and options are missing for the host's part in the plan."""
        return inventory(target)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Missing tools block, unless they are uploaded or etcd's image has them."""
        has_image = not plan.runs_as.etcd_unit
        for place, results in hosts_that_answered(answers, plan_hosts(plan)):
            asked, version, machine = results, None, ""
            if isinstance(place, Node) and place.is_member:
                version, machine = _etcd_version(answers, place), PROGRAMS.of(answers)[place].machine
            if version and version < OLDEST and not plan.repair:
                asked = asked[:2]  # the check of the versions says how etcd and its tools are replaced
            if failed := next((r for r in asked if not r.ok), None):
                saw = f"cannot find out which tools the host has: {failed.tail()}"
                yield self.blocks(
                    place.name, saw, f"check the host's PATH: {ssh_command(place, 'sh', '-c', 'echo $PATH')}"
                )
            elif lack := lacks(asked, tools.uploaded(plan, inputs), version, machine, has_image=has_image):
                yield self.blocks(place.name, f"missing on the host: {listed(lack.programs)}", lack.do)
            else:
                found = {name: it for r in asked[2:] for name, it in tools.found(r).items() if it.origin != "host"}
                taken = listed(name for name in tools.of_hosts(plan, inputs) if name in found)
                yield self.ok(place.name, f"etcd's image provides {taken}" if taken else "all tools are installed")


RESTORE_HELP = ("snapshot", "restore", "--help")
OPTION_QUESTIONS = (
    ("etcdctl", "endpoint", "hashkv", "--help"),
    ("etcdctl", "version"),
    ("etcdutl", *RESTORE_HELP),
)


def _own_tools(target: Target) -> tuple[str, ...]:
    return tools.of_hosts(target.plan, target.inputs) if is_member(target) else ()


class EtcdTools(Surveyed, id=check_ids.ETCD_TOOLS):
    """Etcdctl and etcdutl have all options that the steps need."""

    advice = "Set `spec.tools.upload` to a directory with newer tools."
    if_ignored = "the preparation fails, or the run cannot verify the restored etcd and halts with the cluster down"
    collectors = (PROGRAMS,)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Etcdctl's help text. It is called with all flags that the steps use."""
        if "etcdctl" not in _own_tools(target):
            return ()
        return [clients.etcdctl(target, *words, early=True) for name, *words in OPTION_QUESTIONS if name == "etcdctl"]

    def follow_up_commands(self, target: Target, answers: Answers) -> Sequence[Command]:
        """Etcdutl's help text. It waits for the tool's path, because a second search would start several programs."""
        if "etcdutl" not in _own_tools(target):
            return ()
        programs = PROGRAMS.of(answers).get(target.node)
        etcdutl = programs and programs.of_etcd.get("etcdutl")
        path = etcdutl.path if etcdutl else ""
        return [read_only_command(*tools.early(target, "etcdutl", known_path=path), *RESTORE_HELP)]

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """Etcdutl's help text."""
        if "etcdutl" not in _own_tools(target):
            return ()
        return [read_only_command(*tools.early(target, "etcdutl"), *RESTORE_HELP)]

    def local_commands(self, plan: Plan, inputs: RunInputs) -> Sequence[Command]:
        """The same for tools that will be uploaded, if they run on this machine."""
        uploads = tools.uploaded(plan, inputs)
        return [
            read_only_command(f"{plan.tools.upload}/{name}", *words)
            for name, *words in OPTION_QUESTIONS
            if name in uploads
        ]

    def look(self, plan: Plan, inputs: RunInputs) -> Sequence[str]:
        """Tools to upload that are not executable files."""
        if not plan.tools.upload:
            return ()
        files = [plan.tools.upload / name for name in tools.uploaded(plan, inputs)]
        return [str(f) for f in files if not (f.is_file() and os.access(f, os.X_OK))]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Without the flags for the revision bump, a restore to an old revision would leave every watch stale."""
        uploads, own = tools.uploaded(plan, inputs), tools.of_hosts(plan, inputs)
        if uploads:
            asked = answers[""]
            if unusable := looked(self.look, answers):
                do = f"put the tools there, and make them executable: chmod +x {plan.tools.upload}/*tl"
                yield self.blocks("", f"missing on this machine, or not executable: {listed(unusable)}", do)
            elif any(r.code in (126, 127) for r in asked):
                saw = (
                    f"etcd's tools in {plan.tools.upload} do not run on this machine, so their options were not checked"
                )
                do = "no action needed if they are for the hosts' system, and in the same version as the cluster's etcd"
                yield self.warns("", saw, do)
            elif asked:
                yield self._one(plan, "", uploads, asked)
        questions = [name for name, *_ in OPTION_QUESTIONS if name in own]
        for node, results in hosts_that_answered(answers, plan.members):
            found = PROGRAMS.of(answers)[node].of_etcd
            # The check of all tools reports a missing one. In place of an unopened image, another tool has answered.
            usable = [name for name, it in found.items() if name in own and it.origin != "unopened"]
            if usable:
                said = [result for name, result in zip(questions, results, strict=True) if name in usable]
                yield self._one(plan, node.name, usable, said)

    def _one(self, plan: Plan, host: str, names: Collection[str], results: Sequence[Result]) -> Finding:
        """Judge the answers of these tools to :data:`OPTION_QUESTIONS`."""
        given = iter(results)
        hashkv, version, restore = (next(given) if name in names else None for name, *_ in OPTION_QUESTIONS)
        wanted = ["--initial-cluster-token", "--initial-advertise-peer-urls", "--skip-hash-check"]
        if plan.restore.cluster.bump_revision:
            wanted += ["--bump-revision", "--mark-compacted"]
        absent = [w for w in wanted if restore and w not in restore.out + restore.err]
        do = (
            "set spec.tools.upload to a directory on this machine with newer tools: etcdctl and etcdutl from the "
            "latest patch release of the cluster's etcd version"
        )
        if restore and len(absent) == len(wanted):
            saw = f"`etcdutl snapshot restore --help` shows none of the options that runbook needs: {restore.tail()}"
            return self.blocks(host, saw, do)
        if absent:
            old = f" (available since {dots(BUMP_SINCE)})" if plan.restore.cluster.bump_revision else ""
            return self.blocks(host, f"`etcdutl snapshot restore` has no {listed(absent)}{old}", do)
        if hashkv and "--rev" not in hashkv.out + hashkv.err:
            return self.blocks(host, f"`etcdctl endpoint hashkv` has no --rev: {hashkv.tail()}", do)
        if version and not version.ok:
            return self.blocks(host, f"etcdctl fails: {version.tail()}", f"try `etcdctl version` on the host; or {do}")
        return self.ok(host, f"all options are there in {listed(n for n in tools.ETCD_TOOLS if n in names)}")


class EtcdVersion(Surveyed, id="EtcdVersion"):
    """Etcd and its tools have matching versions without known faults."""

    advice = "Set `spec.tools.upload` to a directory with tools of etcd's version."
    if_ignored = "etcd may refuse the restored data, and the run halts with the cluster down"
    collectors = (PROGRAMS, CONFIG, STATUS)

    def local_commands(self, plan: Plan, inputs: RunInputs) -> Sequence[Command]:
        """The versions of the tools that will be uploaded."""
        uploads = tools.uploaded(plan, inputs)
        return [
            read_only_command(f"{plan.tools.upload}/{name}", "version") for name in tools.ETCD_TOOLS if name in uploads
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """The tools must have the major and minor version of the etcd that will run on the data."""
        brought = [_tool_version(r.out) for r in answers[""]]
        reported: dict[str, Version] = {}
        guessed: dict[str, Version] = {}
        for node, reply in STATUS.of(answers).items():
            programs, server = PROGRAMS.of(answers)[node], _etcd_version(answers, node)
            asked = reply.status and version_of(reply.status.version)
            own = (it.version for name, it in programs.of_etcd.items() if name in tools.of_hosts(plan, inputs))
            used = [v for v in (*brought, *map(version_of, own)) if v]
            if server is None and plan.runs_as.etcd_unit:
                continue  # the check of the units reports that etcd's program is not there
            if server is None:
                look = ssh_command(node, plan.tools.etcdutl, "version")
                look = f"{runtime_command(node, 'crictl', 'ps', '--name', 'etcd')}, and {look}"
                do = f"compare the version in the etcd container's image with that of etcdutl: {look}"
                saw = "etcd's version is unknown: neither the image in etcd.yaml nor the etcd member shows it"
                yield self.warns(node.name, saw, do)
                continue
            if server < OLDEST and (member := member_configs(answers).get(node)) and not plan.repair:
                steps = upgrade(node, member, programs.machine)
                do = "upgrade etcd, one member at a time"
                do = TriageAdvice(f"{do}: {' && '.join(steps)}", do, steps)
                yield self.blocks(node.name, too_old(dots(server)), do)
                continue
            source = "program" if plan.runs_as.etcd_unit else "image"
            (reported if asked else guessed)[node.name] = server
            yield self._one(node, server, used, "" if asked else f" according to its {source}")
        running = reported or guessed  # an image's tag may be older than its program
        if len(set(running.values())) > 1:
            shown = listed(f"{host} {dots(v)}" for host, v in running.items())
            do = "after this run, finish the etcd upgrade"
            yield self.warns("", f"the hosts run different versions of etcd: {shown}", do, ADVICE_FOR_LATER)

    def _one(self, node: Node, server: Version, used: Sequence[Version], how: str) -> Finding:
        other = [t for t in used if t[:2] != server[:2]]
        if other:
            saw = f"etcdctl or etcdutl is {listed(sorted(set(map(dots, other))))}, but etcd is {dots(server)}{how}"
            do = (
                f"set spec.tools.upload to a directory on this machine with etcdctl and etcdutl {server[0]}.{server[1]}"
            )
            return self.blocks(node.name, saw, do)
        if bad := faults(server, *used):
            saw = f"etcd is {dots(server)}{how}; etcd or its tools have known bugs: {'; '.join(bad)}"
            do = f"after this run, upgrade etcd and its tools to {dots(better(server))} or later"
            return self.warns(node.name, saw, do, ADVICE_FOR_LATER)
        return self.ok(node.name, f"etcd and its tools are {server[0]}.{server[1]} (etcd {dots(server)}{how})")


def _tool_version(text: str) -> Version | None:
    try:
        return parse.version(text)
    except untrusted.ParseError:
        return None


def version_of(number: str) -> Version | None:
    """Parse a version of etcd; None if it is none."""
    return _tool_version(f"etcd version: {number}")


def _etcd_version(answers: Answers, node: Node) -> Version | None:
    """Return the version that the member reports, or else that in its image's tag: ``3.5.16-0`` is etcd 3.5.16."""
    sources = (answering(answers).get(node), member_configs(answers).get(node))
    return next((version for one in sources if one and (version := version_of(one.version))), None)


def upgrade(node: Node, member: MemberConfig, machine: str) -> tuple[str, ...]:
    """Return the commands that give a member etcd 3.5. ``machine`` is as ``uname -m`` prints it."""
    if not member.unit:
        retag = f"s|(image: .*etcd[^:]*):v?3[.][0-9.-]+|\\1:{_IMAGE_TAG}|"
        return (ssh_command(node, "sed", "-E", "-i", "--follow-symlinks", retag, member.origin),)
    download, directory = release(OLDEST, machine)
    receive = ssh_command(node, "sh", "-c", _REPLACE, member.program, member.unit)
    send = f"tar -c -C {directory or 'DIRECTORY_OF_ETCD_3.5'} etcd etcdctl etcdutl | {receive}"
    return (download, send) if download else (send,)


class NewerVersions(Surveyed, id="NewerVersions"):
    """Kubernetes and etcd are no newer than the tested versions."""

    advice = "Go on, and upgrade runbook when there is time."
    severity = Severity.WARNS
    collectors = (CONFIG, STATUS)

    def concerns(self, plan: Plan, place: Node | Worker) -> bool:
        """New machines get the bundle's images."""
        return not plan.fresh_hosts

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """One line for the whole cluster."""
        kubernetes, etcd = [], []
        if plan.fresh_hosts and (plane := plane_of(plan)):
            kubernetes, etcd = [plane.api.version], [plane.member.version]
        for config in CONFIG.of(answers).values():
            if config.api:
                kubernetes.append(config.api.version)
            if config.member:
                etcd.append(config.member.version)
        etcd += [status.version for status in answering(answers).values()]
        if older(etcd) and not plan.repair:
            return  # the check of etcd's version refuses the restore
        if saw := untested(kubernetes=kubernetes, etcd=etcd):
            yield self.warns("", saw, f"go on, and upgrade {'etcd' if older(etcd) else 'runbook'} when there is time")
        else:
            yield self.ok("", "no host shows a version that is newer than the tested ones")
