"""Check that a repair is safe for the cluster as a whole: its quorum, and the data that stays."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from runbook.base import untrusted
from runbook.base.text import listed, plural
from runbook.control_plane.checks.facts.cluster import CLUSTER_VIEW, ClusterView
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.control_plane.checks.surveyed import Fact, Surveyed, on_members
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.hosts.commands import is_member, read_only_script
from runbook.hosts.programs import below_prefix, clients, divergence, etcd, membership, repair_files
from runbook.hosts.programs.client_answers import ETCDCTL_ANSWERS
from runbook.hosts.programs.identity import BY_WORKLOADS, setup_of
from runbook.plan import check_ids, repair_order
from runbook.plan.check import Answers
from runbook.plan.finding import Finding, Rank, TriageAdvice
from runbook.plan.observations import Voters
from runbook.plan.plan import Plan
from runbook.plan.repairs import CORRUPT
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.unknown_answer import OWN_QUESTION, UnknownAnswer, has_failed_on_host
from runbook.repair.checks.walk import API_IS_INTERRUPTED, CHOOSE_A_TIME, RepairSimulation, describe_last_api_server

TRIAGE = TriageAdvice("type `runbook triage` with all hosts, which finds the option that loses the least data")
DEEP_TRIAGE = TriageAdvice("type `runbook triage --deep` with all hosts")
NO_HASHES = Result(1, err="the member through which the repair talks to etcd gets no status from these members")
_NOT_ASKED = Result(None)


@dataclass(frozen=True)
class ClusterSigns:
    """Whether a member's cluster may have started empty, and the state of the API server beside it."""

    config: Result = _NOT_ASKED
    workloads: Result = _NOT_ASKED
    api: Result = _NOT_ASKED


def _sign_questions(target: Target, prefix: str) -> dict[str, Command]:
    questions = {
        "config": below_prefix.setup_question(target, setup_of(target.plan), prefix),
        "workloads": below_prefix.setup_question(target, BY_WORKLOADS, prefix),
    }
    if target.plan.is_stacked:
        questions["api"] = clients.kubectl(target, "get", "--raw", "/readyz")
    return questions


def _look_for_signs(visit: Visit) -> Collecting[ClusterSigns]:
    """Ask a member for the signs of a real cluster, but only if it serves."""
    view = yield from CLUSTER_VIEW.collect(visit)
    if not view.serves:
        return ClusterSigns()
    config = yield from CONFIG.collect(visit)
    return ClusterSigns(**(yield _sign_questions(visit.target, below_prefix.prefix_of(config.api))))


CLUSTER_SIGNS = Fact(
    "cluster_signs",
    "the cluster in etcd",
    Cost.REQUEST,
    _look_for_signs,
    on_members,
    lambda target: list(_sign_questions(target, "$PREFIX").values()),
    keeps_failures=True,
)


@dataclass(frozen=True, kw_only=True)
class _MemberView(ClusterView):
    """With the signs of a real cluster on that host."""

    unconfigured: bool
    api_ready: bool
    has_workloads: bool
    may_have_log: bool

    @classmethod
    def from_answers(cls, view: ClusterView, log: Result, signs: ClusterSigns) -> _MemberView:
        return cls(
            **vars(view),
            unconfigured=signs.config.ok and not below_prefix.shows_setup(signs.config),
            api_ready=signs.api.ok,
            has_workloads=below_prefix.shows_setup(signs.workloads),
            may_have_log=log.unknown or has_failed_on_host(log) or bool(log.out.strip()),
        )


def _may_be_the_real_one(dropped: _MemberView, witness_view: _MemberView) -> bool:
    """Return True if a host's data may be the real cluster's, while ours has workloads but no kubeadm-config.

    A client may have written those into a cluster that has started empty. That has one member, and was never restored.
    """
    if not witness_view.status or (dropped.serves and not dropped.unconfigured):
        return True
    if (
        dropped.status
        and dropped.status.leader != witness_view.status.leader
        and dropped.status.revision > witness_view.status.revision
    ):
        return True
    was_restored = (
        witness_view.status.revision > witness_view.status.raft_index + 1
    )  # otherwise, each revision has an entry in the log
    return dropped.may_have_log and len(witness_view.members) == 1 and not was_restored


class Quorum(Surveyed, id=check_ids.QUORUM):
    """No repair breaks the quorum, and etcd allows each change.

    The repairs are applied in their order to the member list, with the members that serve now.
    """

    rank = Rank.DATA
    advice = "Change the plan as the message says, or type `runbook triage`."
    guards = "the repair could break the quorum, or spread the data of the wrong cluster"
    collectors = (CONFIG, CLUSTER_VIEW, CLUSTER_SIGNS)

    def can_do_without(self, plan: Plan, answers: Answers, unknown: UnknownAnswer) -> bool:
        """Return True for the log, or if there is no witness.

        Without a witness, the check only warns. A log that cannot be listed counts as one that exists.
        """
        return unknown.fact == OWN_QUESTION or not repair_order.witnesses(plan)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """List the write-ahead log."""
        return [repair_files.wal_question(target)] if is_member(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Judge by the first witness. A plan that needs none only gets its warnings."""
        views = {}
        for node, view in CLUSTER_VIEW.of(answers).items():
            (log,) = answers[node.name]
            views[node.name] = _MemberView.from_answers(view, log, CLUSTER_SIGNS.of(answers)[node])
        witnesses = list(dict.fromkeys(repair_order.witnesses(plan, inputs.absent)))
        yield from self._warn_of_interruptions(plan, views)
        if not witnesses:
            yield self.ok(
                "", "the only member lists its new address" if plan.readdress else "the member list stays as it is"
            )
        elif all(name in views for name in witnesses):
            findings = list(self._judge_witnesses(plan, views, witnesses))
            yield from findings or self._judge_member_changes(plan, views, witnesses[0])
        if views:
            yield self._record_serving_members([views[name] for name in (*witnesses, *views) if name in views])

    def _record_serving_members(self, views: Sequence[_MemberView]) -> Finding:
        """Note which members serve, for the report and for a repair that halts. The first view that knows counts."""
        witness_view = next((view for view in views if view.serves and view.members), None)
        if not (witness_view and witness_view.status):
            return self.ok("", "before the repair, no etcd member was seen to serve", Voters().as_data())
        serving_ids = membership.serving_with(witness_view.status, (witness_view.status, *witness_view.all_statuses))
        voters = [member for member in witness_view.members if not member.is_learner]
        serving = [membership.name_or_id(member) for member in voters if member.id in serving_ids]
        down = [membership.name_or_id(member) for member in voters if member.id not in serving_ids]
        saw = f"before the repair, etcd served on {len(serving)} of {plural(len(voters), 'member')}"
        if down:
            saw += f", but not on {listed(down)}"
        if alarms := sorted({alarm for _, alarm in witness_view.status.alarms}):
            saw += f", with the alarm {listed(alarms)}"
        return self.ok("", saw, Voters(tuple(serving), tuple(down)).as_data())

    def _warn_of_interruptions(self, plan: Plan, views: dict[str, _MemberView]) -> Iterator[Finding]:
        serving = {
            status.member_id
            for view in views.values()
            for status in view.all_statuses
            if status.leader and not status.is_learner
        }
        ready = [name for name, view in views.items() if view.api_ready]
        stopped = {repair.target for repair in plan.repair if repair.restarts_api or repair.removes_member}
        stopped -= {repair.target for repair in plan.repair if repair.fences_host}  # a fence must not wait
        if saw := describe_last_api_server(ready, stopped):
            yield self.warns("", saw, CHOOSE_A_TIME)
        defragments = any(repair.defragments for repair in plan.repair)
        voters = max((sum(not member.is_learner for member in view.members) for view in views.values()), default=0)
        if defragments and serving and 2 * (len(serving) - 1) <= voters:
            yield self.warns(
                "",
                f"{API_IS_INTERRUPTED} while a member defragments, because the other members do not form a quorum",
                CHOOSE_A_TIME,
            )

    def _judge_witnesses(self, plan: Plan, views: dict[str, _MemberView], names: Sequence[str]) -> Iterator[Finding]:
        first = views[names[0]]
        leaving = {repair.target for repair in plan.repair if repair.removes_member}
        for name in names:
            if name != names[0] and any(repair.target == name and repair.adds_member for repair in plan.repair):
                continue  # an earlier repair makes it a member
            view = views[name]
            if not (view.serves and view.members):
                others = [other for other in views if views[other].serves and other not in (name, *leaving)]
                do = f"put a working member first in spec.nodes: {listed(others)}" if others else TRIAGE
                yield self.blocks(name, "the repair talks to etcd through this member, which is not working", do)
            elif view.status and first.status and view.status.cluster_id != first.status.cluster_id:
                yield self.blocks(name, f"this member is in a different cluster than {names[0]}", TRIAGE)

    def _judge_member_changes(self, plan: Plan, views: dict[str, _MemberView], witness: str) -> Iterator[Finding]:
        witness_view = views[witness]
        cluster_id = witness_view.status.cluster_id if witness_view.status else 0
        statuses = (status for view in views.values() for status in (*view.all_statuses, view.status) if status)
        walk = RepairSimulation(
            plan, list(witness_view.members), membership.serving_with(witness_view.status, statuses)
        )
        findings = []
        for objection in walk.find_objections():
            report = self.blocks if objection.blocks else self.warns
            findings.append(report("", objection.saw, objection.do))
        findings += [
            *self._judge_dropped_data(plan, views, witness, cluster_id),
            *self._judge_corrupt_alarm(plan, witness_view),
        ]
        findings += self._warn_if_histories_are_united(plan, views, witness)
        yield from findings or [self.ok("", f"{len(walk.serving)} of {len(walk.members)} members serve afterwards")]

    def _warn_if_histories_are_united(
        self, plan: Plan, views: dict[str, _MemberView], witness: str
    ) -> Iterator[Finding]:
        """Warn if the host already has the history that the plan keeps.

        After the plan of one history has run, the plan of another history would succeed too, and would seem to have
        brought its data back.
        """
        for name in repair_order.nodes_discarding_writes(plan.repair):
            view = views.get(name)
            if view and view.status and membership.serving_with(views[witness].status, [view.status]):
                saw = (
                    f"etcd here is already in the same cluster as {witness}, so this plan brings no diverged data back"
                )
                do = (
                    "if you have already run the plan for the other side of the split brain, "
                    f"do not `finish` that run: you can restore the data that it has set aside on {witness} with "
                    f"member://{witness}?dir=DIRECTORY"
                )
                yield self.warns(name, saw, do)

    def _judge_corrupt_alarm(self, plan: Plan, witness_view: _MemberView) -> Iterator[Finding]:
        """Block if a member that stays has the alarm CORRUPT.

        Only a majority with equal hashes can overrule the alarm, which the repair would disarm.
        """
        targets = (repair.target for repair in plan.repair if repair.removes_member)
        leaving = [
            member for target in targets for member in membership.find_matching(witness_view.members, plan, target)
        ]
        voters = [member for member in witness_view.members if not member.is_learner]
        staying = [member for member in voters if member not in leaving]
        alarms = witness_view.status.alarms if witness_view.status else set()
        blamed = [member for member in staying if alarms & {(member.id, CORRUPT), (0, CORRUPT)}]
        if blamed and 2 * len(staying) <= len(voters):
            saw = f"the alarm CORRUPT applies to {listed(map(membership.name_or_id, blamed))}, whose data would stay"
            yield self.blocks("", f"{saw}, and no majority confirms that data", TRIAGE)

    def _judge_dropped_data(
        self, plan: Plan, views: dict[str, _MemberView], witness: str, cluster_id: int
    ) -> Iterator[Finding]:
        """Report data that the repair would set aside, although it may be the right data."""
        dropped = list(dict.fromkeys(repair.target for repair in plan.repair if repair.changes_members))
        if dropped and views[witness].unconfigured:
            sign = setup_of(plan).name
            saw = (
                f"the cluster on {witness} has no {sign}, so it may have started empty; "
                f"the repair would replace the data on {listed(dropped)} with that cluster's data"
            )
            witness_view = views[witness]
            if not witness_view.has_workloads:
                prove = "if that cluster is the right one, create a Deployment in it"
                yield self.blocks(witness, saw, TriageAdvice(f"{TRIAGE}; {prove}", f"{prove}; if not, replace nothing"))
            elif any(_may_be_the_real_one(views[name], witness_view) for name in dropped if name in views):
                yield self.blocks(witness, saw, TRIAGE)
            else:
                yield self.warns(
                    witness, saw, "that cluster has workloads, so continue if it was not set up by kubeadm"
                )
        for name in dropped:
            view = views.get(name)
            if view and view.status and view.status.cluster_id != cluster_id:
                saw = (
                    f"etcd here belongs to another cluster, {view.status.cluster_id:x}, "
                    f"at revision {view.status.revision}"
                )
                is_real_cluster = len(view.members) > 1 and not view.unconfigured
                if is_real_cluster and name not in repair_order.nodes_discarding_writes(plan.repair):
                    yield self.blocks(name, f"{saw}, with {len(view.members)} members", TRIAGE)
                else:
                    yield self.warns(
                        name, f"{saw}; its writes are lost", "its data is set aside until `runbook finish`"
                    )


def _is_first_witness(visit: Visit) -> bool:
    target = visit.target
    return is_member(target) and target.name in repair_order.witnesses(target.plan, target.inputs.absent)[:1]


def _ask_for_hashes(visit: Visit) -> Collecting[Result]:
    """Ask the witness for the hashes of the members that stay and answer it.

    Etcdctl would wait minutes for any other.
    """
    plan = visit.target.plan
    view = yield from CLUSTER_VIEW.collect(visit)
    staying_urls = {url for name in _staying_members(plan) for url in plan.node(name).client_urls}
    urls = {status.member_id: status.endpoint for status in view.all_statuses if status.endpoint in staying_urls}
    if not (urls and view.serves):
        return NO_HASHES
    return (yield {"hashes": _hashes_question(visit.target, ",".join(urls.values()))})["hashes"]


STAYING_HASHES = Fact(
    "staying_hashes",
    "the members' hashes",
    Cost.EXPENSIVE,
    _ask_for_hashes,
    _is_first_witness,
    lambda target: [_hashes_question(target, "$URLS")],
    keeps_failures=True,
)


class SameData(Surveyed, id="SameData"):
    """The members that stay have the same data.

    A newcomer copies the leader's data, and a compaction would hide a difference.
    """

    rank = Rank.DATA
    advice = "Type `runbook triage --deep`, which finds the member with the wrong data."
    guards = "wrong data could be copied to another member, or the difference could be hidden for good"
    collectors = (CLUSTER_VIEW, STAYING_HASHES)

    def can_do_without(self, plan: Plan, answers: Answers, unknown: UnknownAnswer) -> bool:
        """Return True for a member that leaves, unless it is the witness that asks for the hashes."""
        return unknown.host not in (*_staying_members(plan), *repair_order.witnesses(plan))

    def applies(self, plan: Plan) -> bool:
        """Apply only if the repair talks to etcd, and at least two members stay."""
        return bool(repair_order.witnesses(plan)) and len(_staying_members(plan)) > 1

    def retry_seconds(self, plan: Plan) -> float:
        """Return a short time for retries.

        A member may be a moment behind, be in a compaction, or apply a write while it reports its status.
        """
        return 5.0

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block unless all staying members that serve have the same hash.

        ``Quorum`` checks whether enough of them serve.
        """
        statuses = {
            node.name: view.status
            for node, view in CLUSTER_VIEW.of(answers).items()
            if view.status and view.serves and node.name in _staying_members(plan)
        }
        points = divergence.points_from_statuses(statuses)
        if divergence.group_into_sides(points):
            yield self.blocks("", f"the members' data differs: {divergence.describe_points(points)}", TRIAGE)
            return
        serving_ids = {status.member_id for status in statuses.values()}
        if not serving_ids:
            return
        for hashes in STAYING_HASHES.of(answers).values():
            try:
                hashed_ids = {member_hash.member_id for member_hash in etcd.parse_hashkv(hashes.out)}
            except untrusted.ParseError:
                hashed_ids = set()
            if objection := membership.judge_hashes(replace(hashes, code=0 if hashed_ids >= serving_ids else 1)):
                yield self.blocks("", objection, DEEP_TRIAGE)
            else:
                yield self.ok("", f"{len(hashed_ids)} of the members that stay have answered, with the same hash")


def _hashes_question(target: Target, urls: str) -> Command:
    words = (*clients.etcdctl_words(target, membership.HASH_TIMEOUT), f"--endpoints={urls}")
    return read_only_script(
        clients.HASHES_SCRIPT, "", *words, timeout=3 * membership.HASH_TIMEOUT, answers=ETCDCTL_ANSWERS
    )


def _staying_members(plan: Plan) -> list[str]:
    changed = {repair.target for repair in plan.repair if repair.fences_host or repair.changes_members}
    return [node.name for node in plan.members if node.name not in changed]
