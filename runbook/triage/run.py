"""From the command line's hosts, or from saved facts, to the ways out."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from runbook.base import invocation
from runbook.base.errors import HostLocked, NextStep, Refused, RunbookError
from runbook.control_plane.facts.analyzers.overload import patient_triage_step
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies import forked_members
from runbook.control_plane.facts.records import Facts, HostFacts, NotChecked
from runbook.control_plane.facts.records.etcd import ClusterFacts
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts.programs.tested_versions import describe_untested
from runbook.plan.durations import format_duration
from runbook.plan.login_options import HostArgument
from runbook.triage import membership, restores, unnamed_hosts
from runbook.triage.awaited_nodes import with_open_run_first
from runbook.triage.choices import HistoryChoice, find_only_choice, list_choices
from runbook.triage.decision import RESTORES, WAYS, decide, with_fence_first
from runbook.triage.examine import ProgressCallback, TriageOptions, examine, examine_without_plan, require_unlocked
from runbook.triage.former_manifests import FormerManifestSearch
from runbook.triage.newer_copies import NewerOption, find_newer_options
from runbook.triage.other_hosts import HostFinder
from runbook.triage.plan_checks import PlanChecks, has_unignorable, order_after_checks, with_blockers
from runbook.triage.plan_writing import api_hosts, failed_logins
from runbook.triage.plan_writing.draft import Draft
from runbook.triage.plan_writing.init import InitRequest, ask_hosts, draft_hosts
from runbook.triage.plan_writing.repeating import name_inventory_login, repeat_with_hosts
from runbook.triage.repair_plans import DigestFunction, PlanWriter, describe_write_error
from runbook.triage.report import TriageReport
from runbook.triage.situation import Situation
from runbook.triage.unfit_hosts import with_blocked_restores
from runbook.triage.verdict import select_offered_ways
from runbook.triage.warnings import find_warnings
from runbook.triage.way import NextTriage, Way, by_hand
from runbook.triage.ways.investigate import list_investigation_steps, list_restarts_afterwards

_CHECKED_COPIES = 5
"""Triage checks the plans of so many newer copies. Each check logs in to all hosts, and `run` repeats it anyway."""
_PATIENCE_FACTOR = 5
_PATIENT_CONNECT_TIMEOUT = 60.0
"""For an overloaded host, triage suggests this multiple of the command timeout, and these seconds for a login."""


def run_triage(
    request: InitRequest,
    options: TriageOptions,
    out: Path | None,
    digest: DigestFunction,
    tell: ProgressCallback = str,
    finder: HostFinder | None = None,
) -> TriageReport:
    """Read the hosts, and write the plans into the directory ``out``. Raises UsageError, Refused and HostLocked."""
    tell("the first answers of the hosts")
    finder = finder or HostFinder()
    request, first_answers, snapshot = finder.ask_hosts(replace(request, plans=out))
    facts, draft, seen = _collect_facts(request, first_answers, snapshot, options, tell)
    patient_triage = _patient_triage(request).command if facts.overloads else ""
    overloads = tuple(replace(overload, patient_triage=patient_triage) for overload in facts.overloads)
    situation = Situation.from_facts(replace(facts, overloads=overloads))
    if wider_request := finder.widen_request(request, seen, unnamed_hosts.find_leads(situation.cluster)):
        return run_triage(wider_request, options, out, digest, tell, finder)
    former_manifests = FormerManifestSearch(request, seen, snapshot.url)
    situation = former_manifests.with_gaps(former_manifests.search(situation, draft, tell))
    next_triage = _next_triage(request, situation.cluster, request.ssh.user if request.origin else draft.ssh.user)
    if patient_triage:
        next_triage = patient_triage_step(patient_triage)
    if any(map(failed_logins.lacks_users_keys, seen)):
        next_triage = _next_triage_without_sudo(request, seen)

    planner = _Planner(
        request=request,
        seen=seen,
        decided=decide(situation),
        writer=PlanWriter(situation, draft, out, digest),
        checks=PlanChecks(situation.facts, tell),
        former_manifests=former_manifests,
        next_triage=next_triage,
    )
    ways, histories = planner.plan_ways()
    newer_copies = planner.plan_newer_copies(ways)
    notes = [*finder.notes(), *_suggest_extracts(ways)]
    facts_file = ""
    try:
        facts_file = str(planner.writer.save_facts(keeps_older=bool(out) and not options.monitor))
    except (OSError, RunbookError) as error:
        notes.append(("facts-not-saved", f"the facts could not be saved: {describe_write_error(error)}"))
    situation, ways = with_open_run_first(planner.situation, ways, next_triage)
    notes = [*find_warnings(planner.situation, ways[0]), *notes]
    return TriageReport(situation, tuple(ways), tuple(notes), histories, facts_file, newer_copies)


@dataclass
class _Planner:
    """Gives the ways their plans and steps. ``decided`` begins with the recommended one."""

    request: InitRequest
    seen: Sequence[HostFacts]
    decided: Sequence[Way]
    writer: PlanWriter
    checks: PlanChecks
    former_manifests: FormerManifestSearch
    next_triage: NextStep

    @property
    def situation(self) -> Situation:
        """The situation for which the plans are written.

        After :meth:`plan_ways`, its facts also say what blocks each plan.
        """
        return self.writer.situation

    def plan_ways(self) -> tuple[list[Way], tuple[HistoryChoice, ...]]:
        """Return the ways in their final order, and a choice for each competing history."""
        best = self._plan_way(self.decided[0], is_shown=True)
        must_wait = self._must_wait(best)
        shown = select_offered_ways(self.situation, self.decided)
        if must_wait:
            shown += [way for way in self.decided if way.id is Cure.FENCE]
        ways = [best, *(self._plan_way(way, is_shown=way in shown) for way in self.decided[1:])]
        histories = tuple(replace(choice, way=self._plan_choice(choice)) for choice in list_choices(self.situation))
        ways, histories = with_blocked_restores(self.situation, ways, histories, self._plan_blocked_restore)

        self.writer = replace(self.writer, situation=self._situation_with_blockers())
        ways = order_after_checks(ways, self.situation)
        if must_wait:
            ways = with_fence_first(ways)
        return ways, _add_blockers_to_histories(histories, self.situation)

    def plan_newer_copies(self, ways: Sequence[Way]) -> tuple[NewerOption, ...]:
        """Return the copies with writes that the recommended way gives up, each with its plan."""
        copies = find_newer_options(self.situation.cluster, ways)
        if ways[0].id is Cure.NOTHING:
            copies = map(restores.with_key_to_compare, copies)
        return tuple(self._plan_newer_copy(copy, number) for number, copy in enumerate(copies, 1))

    def _must_wait(self, best: Way) -> bool:
        """Return True if the recommended way cannot run at once."""
        prepares_first = best.id in RESTORES and best.digest
        return bool(prepares_first or self.checks.found_blockers or not any(step.verb == "run" for step in best.steps))

    def _situation_with_blockers(self) -> Situation:
        facts = replace(self.situation.facts, blockers=tuple(self.checks.found_blockers))
        return replace(self.situation, facts=facts)

    def _make_writer(self, plan_name: str, *, is_shown: bool) -> PlanWriter:
        """Return the writer for one plan, with the checks that this plan gets.

        A plan that the verdict does not show gets only brief checks, and no checks at all if the cluster needs nothing.
        """
        if self.decided[0].id is Cure.NOTHING and not is_shown:
            return self.writer
        checks = replace(self.checks, plan_name=plan_name, is_brief=not is_shown)
        return replace(self.writer, checks=checks, writes_restores=bool(self.request.origin))

    def _plan_way(self, way: Way, *, is_shown: bool) -> Way:
        if not way.open or way.id is Cure.NOTHING:
            return way
        if way.id is Cure.INVESTIGATE:
            return _add_investigation_steps(way, self.writer, self.next_triage)
        writer = self._make_writer(way.id.value, is_shown=is_shown)
        if way.id in RESTORES:
            return restores.with_plan(way, writer, self.request, self.seen)
        if way.id is Cure.REVERT:
            way = self.former_manifests.with_plan(way, writer)
        elif way.id is Cure.READDRESS:
            way = restores.with_plan_for_move(way, writer, self.request, self.seen)
        elif way.id is Cure.REPLACE and (choice := find_only_choice(self.situation)):
            way = replace(writer, situation=choice.situation).with_work(way, choice.work, way.id)
        else:
            way = writer.with_plan(way)
        return replace(way, steps=(*way.steps, self.next_triage))

    def _plan_choice(self, choice: HistoryChoice) -> Way:
        plan_name = choice.plan_name
        writer = self._make_writer(plan_name, is_shown=True)
        if not choice.way.open:
            return choice.way
        if choice.way.id in RESTORES:
            return restores.with_plan(choice.way, writer, self.request, self.seen, plan_name)
        way = replace(writer, situation=choice.situation).with_work(choice.way, choice.work, plan_name)
        return replace(way, steps=(*way.steps, self.next_triage))

    def _plan_blocked_restore(self, way: Way, if_fit: Situation, plan_name: str) -> Way | None:
        writer = replace(self._make_writer(plan_name, is_shown=True), situation=if_fit)
        return restores.with_blocked_plan(way, writer, self.request, self.seen, plan_name)

    def _plan_newer_copy(self, newer_copy: NewerOption, number: int) -> NewerOption:
        if not newer_copy.way or newer_copy.way.steps:
            return newer_copy
        plan_name = f"{newer_copy.timing}-{number}"
        writer = self._make_writer(plan_name, is_shown=False) if number <= _CHECKED_COPIES else self.writer
        newer_copy = restores.with_plan_for_newer(newer_copy, writer, self.request, self.seen, plan_name)
        if not newer_copy.way:
            return newer_copy
        return replace(newer_copy, way=with_blockers(newer_copy.way, self._situation_with_blockers(), plan_name))


def _add_blockers_to_histories(histories: Sequence[HistoryChoice], situation: Situation) -> tuple[HistoryChoice, ...]:
    return tuple(replace(choice, way=with_blockers(choice.way, situation, choice.plan_name)) for choice in histories)


def _suggest_extracts(ways: Sequence[Way]) -> Iterator[tuple[str, str]]:
    """Yield a warning with the commands that save a deleted namespace, unless a plan can undelete it."""
    if any(way.id is Cure.UNDELETE and way.plan for way in ways):
        return
    for way in ways:
        if way.extract:
            commands = ", and then ".join(f"`{command}`" for command in (way.before_extract, way.extract) if command)
            yield "extract-instead", f"to save a deleted namespace to a file without a restore, type {commands}"


def replay(facts: Facts, file: Path) -> TriageReport:
    """Decide from saved facts. No plan is written, because the hosts may have changed since."""
    facts = forked_members.with_uncompared_members(facts)
    situation = Situation.from_facts(facts)
    if facts.blockers is None and decide(situation)[0].id not in (Cure.NOTHING, Cure.INVESTIGATE):
        gap = NotChecked("plan-checks", "", "the plan's checks: the saved facts do not show whether they would pass")
        situation = Situation.from_facts(replace(facts, not_checked=(*facts.not_checked, gap)))
    live_triage = by_hand("for a plan, run triage with --host instead of --facts")

    def offer_blocked_restore(way: Way, _: Situation, plan_name: str) -> Way | None:
        blockers = [blocker for blocker in facts.blockers or () if blocker.way == plan_name]
        return replace(way, steps=(live_triage,)) if blockers and not has_unignorable(blockers) else None

    histories = tuple(_replay_choice(choice, live_triage) for choice in list_choices(situation))
    decided = [_replay_way(way, situation, live_triage) for way in decide(situation)]
    decided, histories = with_blocked_restores(situation, decided, histories, offer_blocked_restore)
    histories = _add_blockers_to_histories(histories, situation)
    ways = tuple(order_after_checks(decided, situation))
    notes = tuple(find_warnings(situation))
    return TriageReport(
        situation, ways, notes, histories, str(file), tuple(find_newer_options(situation.cluster, ways))
    )


def _replay_way(way: Way, situation: Situation, live_triage: NextStep) -> Way:
    """Add the steps that need no plan."""
    if not way.open or way.id is Cure.NOTHING:
        return way
    if way.id is Cure.INVESTIGATE:
        return replace(way, steps=tuple(dict.fromkeys(list_investigation_steps(situation))))
    work = WAYS[way.id].plan_work(situation)
    return replace(way, steps=(*map(by_hand, work.by_hand), live_triage))


def _replay_choice(choice: HistoryChoice, live_triage: NextStep) -> HistoryChoice:
    if not choice.way.open:
        return choice
    return replace(choice, way=replace(choice.way, steps=(live_triage,)))


def survey(
    request: InitRequest, options: TriageOptions, tell: ProgressCallback
) -> tuple[Facts, Draft, Sequence[HostFacts]]:
    """Return all facts, the draft of a plan, and the hosts' first answers. Raises Refused and HostLocked."""
    tell("the first answers of the hosts")
    return _collect_facts(request, *ask_hosts(request), options, tell)


def _collect_facts(
    request: InitRequest,
    seen: Sequence[HostFacts],
    snapshot: SnapshotCandidate,
    options: TriageOptions,
    tell: ProgressCallback,
) -> tuple[Facts, Draft, Sequence[HostFacts]]:
    if membership.lacks_nodes(seen):  # one slow answer is no fault
        seen, snapshot = ask_hosts(request)
    try:
        require_unlocked(seen, request.origin.plan if request.origin else None)
    except HostLocked as error:
        if not options.despite_locks:
            raise
        return examine_without_plan(seen, error, tell), Draft(ssh=seen[0].place.ssh.for_others()), seen
    hosts_for_plan = _select_hosts_for_plan(seen)
    try:
        draft = draft_hosts(request, hosts_for_plan, snapshot)
    except Refused as error:
        if (
            all(host.why_silent for host in seen) or error.reference == "distribution-unsupported"
        ):  # nothing can be read
            raise
        return examine_without_plan(seen, error, tell), Draft(ssh=seen[0].place.ssh.for_others()), seen
    facts = examine(draft, seen, options, tell)
    cluster = facts.etcd or ClusterFacts()
    return replace(facts, etcd=replace(cluster, notes=tuple(_find_warnings(cluster, draft, seen)))), draft, seen


def _select_hosts_for_plan(seen: Sequence[HostFacts]) -> Sequence[HostFacts]:
    """Return the hosts from which a restore plan is written: the members, silent hosts and any needed API hosts.

    All hosts are returned if none is a member. In triage, a host that has lost its etcd.yaml is a finding, and not a
    reason to refuse the other hosts.
    """
    has_external_etcd = any(host.setup.unit for host in seen) or api_hosts.has_external_etcd(seen)
    has_stacked_host = any(host.setup.member and host.setup.api and not host.setup.unit for host in seen)
    needs_api_hosts = has_external_etcd and not has_stacked_host
    if not any(host.setup.member for host in seen):
        return seen
    return [
        host
        for host in seen
        if host.setup.member or host.why_silent or (needs_api_hosts and (host.is_api_only or host.setup.kubeconfig))
    ]


def _find_warnings(cluster: ClusterFacts, draft: Draft, seen: Sequence[HostFacts]) -> Iterator[tuple[str, str]]:
    """Yield the warnings that only the hosts' first answers show."""
    unknown_hosts = _find_unknown_hosts(cluster, seen)
    for host in unknown_hosts:
        why = (
            "it has no etcd that can start, so triage examined it as a worker. To make it a member, use a repair "
            "plan with `add`"
        )
        yield "host-ignored", f"{host.name} is not a known member: {host.why_silent or why}"
    if membership.lacks_nodes(seen) and not all(host.why_silent for host in unknown_hosts):
        yield (
            "nodes-unread",
            "triage cannot tell whether that host should join again, because no API server listed the Nodes",
        )
    yield from (("virtual-ip", host.setup.virtual_login) for host in seen if host.setup.virtual_login)
    yield from (("api-host-missing", text) for text in draft.notes("api hosts"))
    etcd_versions = [host.setup.member.version for host in seen if host.setup.member]
    etcd_versions += [status.version for host in seen for status in host.statuses]
    api_versions = (host.setup.api.version for host in seen if host.setup.api)
    if version_warning := describe_untested(kubernetes=api_versions, etcd=etcd_versions):
        yield "newer-versions", version_warning
    if damage := cluster.snapshot.damage:
        yield "snapshot-doubtful", damage


def _find_unknown_hosts(cluster: ClusterFacts, seen: Sequence[HostFacts]) -> list[HostFacts]:
    """Return the named hosts that are not known as a member, an API server or a worker."""
    known = {member.node.host for member in (*cluster.members, *cluster.clients)}
    workers = [node for host in seen for node in host.registered.nodes if not node.control_plane]
    worker_names = {name for node in workers for name in (node.name, *node.addresses)}
    return [
        host
        for host in seen
        if host.place.host not in known and (host.why_silent or not worker_names & host.known_names)
    ]


def _add_investigation_steps(way: Way, writer: PlanWriter, next_triage: NextStep) -> Way:
    """Add the steps, but no plan: the loop ends here, because a person comes first."""
    situation = writer.situation
    if situation.cluster.unnamed_running_members:
        return replace(way, steps=(next_triage,))
    way = replace(way, steps=tuple(dict.fromkeys(list_investigation_steps(situation))))
    way = writer.with_run(
        way,
        list_restarts_afterwards(situation),
        "after-investigation",
        "afterwards: starts the pods without waiting for the kubelet's back-off",
    )
    return replace(way, plan="", steps=(*way.steps, next_triage))


def _patient_triage(request: InitRequest) -> NextStep:
    """Return the triage for an overloaded host, on which a login is slow too."""
    timeouts = {
        "--connect-timeout": format_duration(max(float(request.ssh.connect_timeout), _PATIENT_CONNECT_TIMEOUT)),
        "--command-timeout": format_duration(float(request.ssh.command_timeout) * _PATIENCE_FACTOR),
    }
    return repeat_with_hosts(request.hosts, changes={**name_inventory_login(request.ssh), **timeouts})


def _next_triage_without_sudo(request: InitRequest, seen: Sequence[HostFacts]) -> NextStep:
    """Return the next triage for the user who has typed sudo. It omits ``-o``, whose files are now root's."""
    hosts = list(request.hosts)
    if any(host.place.ssh.is_local for host in seen):  # the other hosts have got this machine's user, which was root
        for index, (word, host) in enumerate(zip(request.hosts, seen, strict=True)):
            has_default_user = word.startswith("root@") and not isinstance(word, HostArgument)
            if failed_logins.lacks_users_keys(host) and has_default_user:
                hosts[index] = invocation.sudo_user() + word.removeprefix("root")
    return failed_logins.step_without_sudo(repeat_with_hosts(hosts, changes={"-o": None}))


def _next_triage(request: InitRequest, cluster: ClusterFacts, user: str) -> NextStep:
    """Return the next triage, which also names the hosts that this one has learnt of."""
    new_hosts = [
        f"{user}@[{host}]" if ":" in host else f"{user}@{host}" for host in unnamed_hosts.find_hosts_to_name(cluster)
    ]
    command = repeat_with_hosts([*request.hosts, *new_hosts], changes=name_inventory_login(request.ssh))
    if not (new_hosts or request.origin):  # with a plan, the command is short enough to be shown
        return NextTriage(command, "shows what is left to do")
    return NextStep(command, "reads all hosts" if cluster.unnamed_running_members else "shows what is left to do")
