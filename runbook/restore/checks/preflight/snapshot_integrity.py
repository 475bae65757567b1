"""Check that the snapshot is intact before it reaches any host's run directory."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from runbook.base import untrusted
from runbook.base.errors import RunbookError
from runbook.base.pasting import format_command
from runbook.base.shell import Script
from runbook.base.text import size
from runbook.base.untrusted import parse_digits
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import LookingCheck
from runbook.hosts.commands import read_only_script, runtime_command, ssh_command
from runbook.hosts.programs import clients, etcd, tools
from runbook.plan import check_ids
from runbook.plan.check import Answers, hosts_that_answered
from runbook.plan.finding import OTHER_SOURCES, SETTLED_BY_RESTORE, Finding, Rank, Severity
from runbook.plan.known_answers import ANY_EXIT_CODE
from runbook.plan.plan import Node, Plan, SourceProblem
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.restore.checks.preflight.earlier_restores import SNAPSHOT_REVISION
from runbook.restore.checks.preflight.snapshot_content import fetch_from_node
from runbook.snapshots.etcd_files.format import file_kind
from runbook.snapshots.etcd_files.format.trailer import TRAILER, SnapshotFacts
from runbook.snapshots.sources.opening import flaws
from runbook.snapshots.sources.opening.flaws import Flawed, Use
from runbook.snapshots.sources.opening.opener import open_snapshot

CHECKSUMS_SCRIPT = Script(
    "snapshot.READ",
    shell("snapshot_checksums", "snapshot.READ").replace(
        "# runbook inserts file_kind.LOOK here.\n", f"{file_kind.LOOK_SCRIPT}\n"
    ),
)

STATUS_SCRIPT = shell("snapshot_status", "snapshot.STATUS")

CORRECT_IF_POSSIBLE = "the restore can continue, but correct this first if you can"
"""The advice for warnings about the file."""
OTHER_COPY = "use another copy of this snapshot, or another snapshot"
UNPACK = "unpack the file on the host, then correct spec.snapshot.from in the plan"


IN_USE_EXIT_CODE = 75
"""The exit code of :data:`STATUS_SCRIPT` for the database of a running etcd."""


SAVED_SNAPSHOT_PATH = "/root/etcd-newest.db"
"""Where :func:`save_on_host_commands` puts the snapshot on its host."""
UPLOADED_ETCDCTL_PATH = "/root/etcd-newest.etcdctl"
"""Where :func:`save_on_host_commands` puts the etcdctl of ``tools.upload``: no run has staged one yet."""
RUN_ANY_ETCDCTL = (
    "PATH=$PATH:/proc/$(crictl inspect -o go-template --template {{.info.pid}} $(crictl ps -q --name ^etcd$ --label "
    'io.kubernetes.pod.namespace=kube-system))/root/usr/local/bin; exec "$0" "$@"'
)
"""Runs the host's etcdctl, or else that of the running etcd's container. Short enough to paste."""


FileFacts = SnapshotFacts | SourceProblem | None
"""What reading the whole file has shown. None: there is no copy of a node's file, which another check reports."""


def save_on_host_commands(target: Target) -> list[str]:
    """Return the commands to type that save a snapshot of this host's member, which needs no quorum."""
    _, *words = clients.etcdctl(target, "snapshot", "save", SAVED_SNAPSHOT_PATH, timeout=600).unmasked_argv()
    if not (target.plan.tools.upload and "etcdctl" in tools.tools_in_directory(target.plan.tools.upload)):
        return [runtime_command(target.node, "sh", "-c", RUN_ANY_ETCDCTL, target.plan.tools.etcdctl, *words)]
    receive = ssh_command(target.node, "dd", f"of={UPLOADED_ETCDCTL_PATH}", "status=none")
    copy = format_command(t"{receive:shell} < {target.plan.tools.upload / 'etcdctl'}")
    return [
        f"{copy} && {ssh_command(target.node, 'chmod', '700', UPLOADED_ETCDCTL_PATH)}",
        f"{ssh_command(target.node, UPLOADED_ETCDCTL_PATH, *words)} && "
        f"{ssh_command(target.node, 'rm', UPLOADED_ETCDCTL_PATH)}",
    ]


def snapshot_status_question(target: Target) -> Command:
    """Return the question for the status of the plan's snapshot, which is on this host."""
    path = str(target.plan.as_restore.snapshot.path)
    words = (*tools.early_argv(target, "etcdutl"), "snapshot", "status", path, "-w", "json")
    return read_only_script(
        STATUS_SCRIPT, path, *words, timeout=5 * target.plan.timeouts.command, answers=ANY_EXIT_CODE
    )


class SnapshotWhole(LookingCheck[FileFacts], id=check_ids.SNAPSHOT_WHOLE):
    """The snapshot is complete, undamaged, and matches the plan."""

    rank = Rank.DATA
    is_never_ignored = True
    advice = "Use another copy, or another snapshot."
    guards = "damaged data, or data that nobody has approved, could replace the cluster's data"
    why_unchanging = "The run is bound to the snapshot's checksum, and each host verifies its copy."
    skip_on_catch_up = True
    slow = True
    fetches_snapshot = True

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask the node that has the snapshot for the file's checksums and status."""
        source = target.plan.as_restore.snapshot
        if source.node != target.name or not isinstance(target.host, Node):
            return ()
        timeout = target.plan.timeouts.restore
        return [read_only_script(CHECKSUMS_SCRIPT, str(source.path), timeout=timeout), snapshot_status_question(target)]

    def look(self, plan: Plan, inputs: RunInputs) -> FileFacts:
        """Read the local file, or the copy that was downloaded from elsewhere, from end to end."""
        source = plan.as_restore.snapshot
        if source.node:
            return _inspect_downloaded_copy(plan)
        if source.trouble:
            return source.trouble
        try:
            return open_snapshot(source, Use.IDENTIFY).facts
        except RunbookError as error:
            return SourceProblem(error.message, " ".join(error.next))

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Judge a local file directly; for a file on a node, first the host's answer, then the downloaded copy."""
        copy = self.look_result(answers)
        if plan.as_restore.snapshot.node is None and copy:
            yield from self._judge_file(plan, inputs, "", copy)
        holders = [node for node in plan.members if node.name == plan.as_restore.snapshot.node]
        for node, (read, status) in hosts_that_answered(answers, holders):
            yield from self._judge_on_host(plan, inputs, node, read, status, copy)

    def _judge_file(
        self, plan: Plan, inputs: RunInputs, host: str, facts: SnapshotFacts | SourceProblem
    ) -> Iterator[Finding]:
        if isinstance(facts, SourceProblem):
            offers = {OTHER_SOURCES: dict(facts.offers)} if facts.offers else {}
            yield replace(self.blocks(host, facts.saw, facts.do), data=offers)
            return
        path = plan.as_restore.snapshot.display_name
        changed = self.report_if_replaced(inputs, host, path, facts.sha256)
        if changed:
            yield changed
        elif facts.revision == 0:
            yield self.blocks(host, f"{path} contains no keys", "use another snapshot")
        else:
            saw = f"{path}: {size(facts.size)}, revision {facts.revision}, sha256 {facts.sha256}"
            data = {"bytes": facts.size, SNAPSHOT_REVISION: facts.revision}
            yield replace(self.ok(host, saw, data), value=facts.sha256)
        for flaw in flaws.find_file_flaws(facts):
            report = self.blocks if flaw.rules_out(Use.RESTORE) else self.warns
            finding = report(host, f"{path}: {flaw.saw}", flaw.do or CORRECT_IF_POSSIBLE)
            yield replace(finding, data=SETTLED_BY_RESTORE) if flaw.id == flaws.ALARM else finding

    def report_if_replaced(self, inputs: RunInputs, host: str, path: str, sha256: str) -> Finding | None:
        """Report a file that was replaced after the run was bound to it."""
        if not (inputs.is_sha256_known and inputs.sha256) or inputs.sha256 == sha256:
            return None
        saw = f"{path} has the sha256 {sha256}, but this run was started with a snapshot that has {inputs.sha256}"
        return self.blocks(host, saw, "the file was changed or replaced: put the original back, or start a new run")

    def _judge_on_host(
        self, plan: Plan, inputs: RunInputs, node: Node, read: Result, status: Result, copy: FileFacts
    ) -> Iterator[Finding]:
        path = str(plan.as_restore.snapshot.path)
        if path.lower().endswith(".part"):
            do = "wait until the backup is complete, or use another snapshot"
            yield self.blocks(node.name, f"{path} is an incomplete snapshot (.part); a backup may be writing it", do)
            return
        if not read.ok:
            list_files = ssh_command(node, "ls", "-la", str(plan.as_restore.snapshot.path.parent))
            do = f"correct spec.snapshot.from in the plan; to see the files on the host: {list_files}"
            yield self.blocks(node.name, f"{path}: {read.tail()}", do)
            return
        if status.code == IN_USE_EXIT_CODE:
            do = f"take a snapshot first, and name it in the plan (host://{node.name}{SAVED_SNAPSHOT_PATH}): "
            do += " && ".join(save_on_host_commands(Target(plan, inputs, node)))
            yield self.blocks(node.name, f"{path}: {status.tail()}", do)
            return
        facts = dict(line.split(" ", 1) for line in read.out.splitlines() if " " in line)
        if (other_kind := file_kind.parse(facts)) and other_kind.packed:
            command, _ = file_kind.unpack_command(path, other_kind.packed)
            do = f"unpack the file on the host: {ssh_command(node, *command)}" if command else UNPACK
            yield self.blocks(node.name, f"{path}: {other_kind.saw}. {other_kind.do}", do)
            return
        if other_kind and other_kind.reason == file_kind.ENCRYPTED:
            yield self.blocks(node.name, f"{path}: {other_kind.saw}", other_kind.do)
            return
        yield from self._judge_checksums(plan, inputs, node, facts, status, copy)

    def _judge_checksums(
        self, plan: Plan, inputs: RunInputs, node: Node, facts: Mapping[str, str], status: Result, copy: FileFacts
    ) -> Iterator[Finding]:
        path = str(plan.as_restore.snapshot.path)
        damage = _describe_damage(plan, facts) or _describe_status_error(status)
        changed = self.report_if_replaced(inputs, node.name, path, facts.get("whole", ""))
        if damage and isinstance(copy, SourceProblem):
            # Reading the whole copy shows more: the host misses a cut at a multiple of 512 bytes.
            yield from self._judge_file(plan, inputs, node.name, copy)
        elif damage:
            yield self.blocks(node.name, f"{path}: {damage}", OTHER_COPY)
        elif changed:
            yield changed
        elif isinstance(copy, SnapshotFacts) and copy.sha256 != facts["whole"]:
            saw = f"{path} has the sha256 {facts['whole']} on the host, but the downloaded copy has {copy.sha256}"
            do = "try again; if this happens again, a process is writing to the file, or the disk may be failing"
            yield self.blocks(node.name, saw, do)
        elif copy:
            yield from self._judge_file(plan, inputs, node.name, copy)
        elif "trailer" not in facts:
            saw = f"{path} has no checksum at its end, so only a sha256 in the plan can reveal damage"
            yield self.warns(node.name, saw, CORRECT_IF_POSSIBLE)
        else:
            saw = f"{path}: {size(int(facts['size']))}, sha256 {facts['whole']}"
            yield replace(self.ok(node.name, saw, {"bytes": int(facts["size"])}), value=facts["whole"])


def snapshot_sha256_from(findings: Iterable[Finding]) -> str:
    """Return the snapshot's SHA-256 in hex, from the ok finding of this check; "" if there is no ok finding."""
    passed = (
        finding for finding in findings if finding.check == SnapshotWhole.id() and finding.severity is Severity.OK
    )
    return next((finding.value for finding in passed if finding.value), "")


def _inspect_downloaded_copy(plan: Plan) -> FileFacts:
    """Return the facts of a downloaded copy as for a local file."""
    try:
        return fetch_from_node(plan).result().facts
    except Flawed as error:
        if error.flaw.id in (flaws.CHANGED, flaws.BAD_PAGE):
            return None
        return SourceProblem(error.message, OTHER_COPY)
    except ValueError, OSError:
        return None


def _describe_damage(plan: Plan, facts: Mapping[str, str]) -> str:
    """Describe the damage to the file; "" if it is intact."""
    octets = parse_digits(facts.get("size", "")) or 0
    sha256 = facts.get("whole", "")
    body = facts.get("body", "")
    if octets == 0:
        return "the file is empty"
    if other_kind := file_kind.parse(facts):
        return other_kind.saw
    if not facts.get("magic"):
        return file_kind.NOT_BOLT.saw
    if octets % 512 not in (0, TRAILER):
        size_is = f"it has {octets} bytes, which is not a possible size for a snapshot"
        return f"the file is truncated, or something was added: {size_is}"
    if octets % 512 == 0 and not plan.as_restore.snapshot.allow_missing_trailer:
        return (
            "the file has no checksum at its end; if it is a raw copy of member/snap/db, set "
            "spec.snapshot.allowMissingTrailer: true"
        )
    if len(sha256) != 64:
        return "the host could not compute the file's sha256"
    if octets % 512 == TRAILER and len(body) != 64:
        return "the host could not compute the checksum of the file's content"
    if octets % 512 == TRAILER and facts.get("trailer") != body:
        end = facts.get("trailer", "")[:16]
        return f"the file is damaged: the checksum at its end is {end}…, but that of its content is {body[:16]}…"
    if plan.as_restore.snapshot.sha256 and plan.as_restore.snapshot.sha256.lower() != sha256:
        return f"the file's sha256 is {sha256}, but the plan has {plan.as_restore.snapshot.sha256.lower()}"
    return ""


def _describe_status_error(status: Result) -> str:
    """Return the error from etcdutl; "" if there is none, or if etcdutl is not installed yet."""
    if status.code in (126, 127):
        return ""
    if not status.ok:
        return f"etcdutl cannot read the file: {status.tail()}"
    try:
        return "" if etcd.parse_snapshot_status(status.out).total_key else "the snapshot contains no keys"
    except untrusted.ParseError as error:
        return str(error)
