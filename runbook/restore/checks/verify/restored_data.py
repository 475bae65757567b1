"""After the restore, check that clients get the restored data: an API server may use another etcd than the plan's."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

from runbook.base.untrusted import ParseError, Untrusted, from_json
from runbook.control_plane.checks.surveyed import Fact, Surveyed, on_api_hosts
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.hosts.commands import is_member
from runbook.hosts.programs import clients, etcd
from runbook.plan.check import UNVERIFIED_RESULT, Answers, hosts_that_answered
from runbook.plan.finding import Finding
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.unknown_answer import OWN_QUESTION
from runbook.restore.checks.verify.workloads import CHECK_API_SERVERS, GRACE_SECONDS, REQUEST_SECONDS, RESTORED_SNAPSHOT

SHORT_LIST = "/api/v1/namespaces?limit=1"
UNPROVEN = "runbook cannot confirm that the API serves the {} data"
LOOK_FOR_YOURSELF = "look at an object that the restore should have changed"
CHECK_ETCD = "check etcd's log on the members, then type `runbook resume`"
OTHER_ETCD = (
    "find out which etcd `--etcd-servers` points to; then correct that flag and type `runbook resume`, "
    "or roll back and restore that etcd"
)
DATA_REPLACED = (
    "somebody has replaced etcd's data, so this run can be neither verified nor rolled back: type `runbook triage` to "
    "see what the cluster has; `runbook finish --accept` closes the run, and removes the old data that it has kept"
)


@dataclass(frozen=True)
class ServedRevision:
    """The revision of a list, which is etcd's at that moment; or why the API server gave none."""

    revision: int | None = None
    error: str = ""


def _ask_api_server(visit: Visit) -> Collecting[ServedRevision]:
    answer = (yield {"list": clients.kubectl(visit.target, "get", "--raw", SHORT_LIST, timeout=REQUEST_SECONDS)})[
        "list"
    ]
    if not answer.ok:
        return ServedRevision(error=answer.tail(1))
    try:
        listing = Untrusted(from_json(answer.out, "a list"), "a list")
        return ServedRevision(listing.child("metadata").number("resourceVersion"))
    except ParseError as error:
        return ServedRevision(error=str(error))


def _parse_snapshot_revision(status: Result) -> int | None:
    with suppress(ParseError):
        return etcd.parse_snapshot_status(status.out).revision
    return None


SERVED_REVISION = Fact("served_revision", "the API's revision", Cost.REQUEST, _ask_api_server, on_api_hosts)


class ServesRestoredData(Surveyed, id="ServesRestoredData"):
    """Every API server serves the restored data.

    The bump shows it: the revision of a list must lie between the restored one and the one that the plan's etcd has
    a moment later.
    """

    advice = "Make the API server's `--etcd-servers` point to the members of the plan, then resume the run."
    guards = UNVERIFIED_RESULT
    proves = "the API serves the {data}"
    collectors = (SERVED_REVISION, RESTORED_SNAPSHOT)
    cluster_facts = (RESTORED_SNAPSHOT.field, OWN_QUESTION)
    """One member's revision is enough, but every API server must show its own."""

    def retry_seconds(self, plan: Plan) -> float:
        """Return a short time for retries.

        An API server may be busy for a moment, but one that uses another etcd will not change.
        """
        return GRACE_SECONDS

    def follow_up_commands(self, target: Target, answers: Answers) -> Sequence[Command]:
        """Read from each member, now that the API servers have answered."""
        return self.possible_follow_ups(target)

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """Return a read from the member. A read goes through Raft, so its revision is the cluster's newest."""
        return [clients.etcdctl(target, "get", "runbook", "--keys-only", "-w", "json")] if is_member(target) else ()

    def report_gap(self, plan: Plan, host: Node | Worker, why: str) -> None:
        """Report nothing: :meth:`judge` reports a question that has failed."""

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Compare each API server's revision with the restored one.

        Without a bump, that shows nothing, so the check only warns.
        """
        data_name = inputs.generation.incoming_data
        bump = plan.as_restore.cluster.bump_revision
        revisions = map(_parse_snapshot_revision, RESTORED_SNAPSHOT.of(answers).values())
        snapshot_revision = max(filter(None, revisions), default=None)
        if not (bump and snapshot_revision):
            why = "no host has the snapshot's revision" if bump else "the plan has no revision bump"
            yield self.warns("", f"{why}, so {UNPROVEN.format(data_name)}", LOOK_FOR_YOURSELF)
            return
        restored = snapshot_revision + bump
        reads = (_parse_revision(read) for _, (read,) in hosts_that_answered(answers, plan.members))
        newest = max(filter(None, reads), default=None)
        for node, served in SERVED_REVISION.of(answers).items():
            yield self._judge_api_server(node.name, served, restored, newest, data_name)

    def _judge_api_server(
        self, host: str, served: ServedRevision, restored: int, newest: int | None, data_name: str
    ) -> Finding:
        if served.revision is None:
            saw = f"{UNPROVEN.format(data_name)}: cannot list the namespaces: {served.error}"
            return self.blocks(host, saw, CHECK_API_SERVERS)
        saw = f"the API server does not serve the {data_name} data: it is at revision {served.revision}"
        if served.revision < restored and newest is not None and newest < restored:
            return self.blocks(host, f"{saw}, and etcd no longer has the restored revision {restored}", DATA_REPLACED)
        if served.revision < restored:
            return self.blocks(host, f"{saw}, below the restored revision {restored}", OTHER_ETCD)
        if newest is not None and served.revision > newest:
            return self.blocks(host, f"{saw}, which the restored etcd has not reached ({newest})", OTHER_ETCD)
        if newest is None:
            saw = f"{UNPROVEN.format(data_name)}: no etcd member has reported its revision"
            return self.blocks(host, saw, CHECK_ETCD)
        return self.ok(host, f"the API server's revision matches the restored etcd, which began at revision {restored}")


def _parse_revision(read: Result) -> int | None:
    with suppress(ParseError):
        return Untrusted(from_json(read.out, "etcd's answer"), "etcd's answer").child("header").number("revision")
    return None
