"""From the command line's hosts, or from saved facts, to the ways out."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from runbook.base import invocation
from runbook.base.errors import Again, HostLocked, NextStep, Refused, RunbookError
from runbook.cluster.tested_versions import untested
from runbook.discovery import api_hosts, failed_logins
from runbook.discovery.draft import Draft
from runbook.discovery.init import Request, ask_hosts, hosts_from
from runbook.model.login_options import HostArgument
from runbook.survey.cause import Cure
from runbook.survey.facts import Facts, HostFacts, NotChecked
from runbook.survey.facts.etcd import Cluster
from runbook.survey.facts.snapshot import Source
from runbook.triage import membership, restores, unnamed_hosts
from runbook.triage.choices import Choice, choices, only_choice
from runbook.triage.decision import RESTORES, WAYS, decide, with_fence_first
from runbook.triage.examine import Options, Tell, examine, examine_without_plan, refuse_locked
from runbook.triage.former_manifests import FormerManifests
from runbook.triage.newer_copies import Newer, newer
from runbook.triage.other_hosts import Finder
from runbook.triage.plan_checks import PlanChecks, after_checks, has_guard, with_blockers
from runbook.triage.repair_plans import Digest, Writer, reason
from runbook.triage.report import Report
from runbook.triage.situation import Situation
from runbook.triage.unfit_hosts import with_blocked_restores
from runbook.triage.verdict import offered
from runbook.triage.warnings import warnings
from runbook.triage.way import Way, by_hand
from runbook.triage.ways.investigate import afterwards, investigation

_CHECKED_COPIES = 5
"""Triage checks the plans of so many newer copies. Each check logs in to all hosts, and `run` repeats it anyway."""


def run(
    asked: Request, options: Options, out: Path | None, digest: Digest, tell: Tell = str, finder: Finder | None = None
) -> Report:
    """Read the hosts, and write the plans into the directory ``out``. Raises UsageError, Refused and HostLocked."""
    tell("the first answers of the hosts")
    finder = finder or Finder()
    asked, first, snapshot = finder.ask_hosts(replace(asked, plans=out))
    facts, draft, seen = _examined(asked, first, snapshot, options, tell)
    s = Situation.of(facts)
    if wider := finder.widened(asked, seen, unnamed_hosts.leads(s.cluster)):
        return run(wider, options, out, digest, tell, finder)
    former = FormerManifests(asked, seen, snapshot.url)
    s = former.added_to(s, draft, tell)
    writer, again = Writer(s, draft, out, digest), _again(asked, s.cluster, draft.ssh.user)
    if any(map(failed_logins.lacks_users_keys, seen)):
        again = _without_sudo(asked, seen)

    decided, checks = decide(s), PlanChecks(s.facts, tell)

    def checking(name: str, *, is_shown: bool) -> Writer:
        if decided[0].id is Cure.NOTHING and not is_shown:
            return writer
        return replace(writer, checks=replace(checks, way=name, is_brief=not is_shown))

    def with_steps(way: Way, *, is_shown: bool) -> Way:
        if not way.open or way.id is Cure.NOTHING:
            return way
        if way.id is Cure.INVESTIGATE:
            return _investigating(way, writer, again)
        own = checking(way.id.value, is_shown=is_shown)
        if way.id in RESTORES:
            return restores.with_plan(way, own, asked, seen)
        if way.id is Cure.REVERT:
            way = former.with_plan(way, own)
        elif way.id is Cure.READDRESS:
            way = restores.for_move(way, own, asked, seen)
        elif way.id is Cure.REPLACE and (choice := only_choice(s)):
            way = replace(own, situation=choice.situation).with_work(way, choice.work, way.id)
        else:
            way = own.with_plan(way)
        return replace(way, steps=(*way.steps, again))

    def planned(choice: Choice) -> Way:
        name, own = choice.name, checking(choice.name, is_shown=True)
        if not choice.way.open:
            return choice.way
        if choice.way.id in RESTORES:
            return restores.with_plan(choice.way, own, asked, seen, name)
        way = replace(own, situation=choice.situation).with_work(choice.way, choice.work, name)
        return replace(way, steps=(*way.steps, again))

    def with_own_plan(one: Newer, number: int) -> Newer:
        if not one.way or one.way.steps:
            return one
        name = f"newer-{number}"
        own = checking(name, is_shown=False) if number <= _CHECKED_COPIES else writer
        one = restores.for_newer(one, own, asked, seen, name)
        checked = replace(s, facts=replace(s.facts, blockers=tuple(checks.found)))
        return replace(one, way=with_blockers(one.way, checked, name)) if one.way else one

    def if_blocked(way: Way, if_fit: Situation, name: str) -> Way | None:
        fit_writer = replace(checking(name, is_shown=True), situation=if_fit)
        return restores.with_blocked_plan(way, fit_writer, asked, seen, name)

    best = with_steps(decided[0], is_shown=True)
    prepares_first = best.id in RESTORES and best.digest
    must_wait = prepares_first or checks.found or not any(step.verb == "run" for step in best.steps)
    shown = [*offered(s, decided), *(way for way in decided if must_wait and way.id is Cure.FENCE)]
    ways = [best, *(with_steps(way, is_shown=way in shown) for way in decided[1:])]
    histories = tuple(replace(one, way=planned(one)) for one in choices(s))
    ways, histories = with_blocked_restores(s, ways, histories, if_blocked)
    s = replace(s, facts=replace(s.facts, blockers=tuple(checks.found)))
    writer, ways = replace(writer, situation=s), after_checks(ways, s)
    if must_wait:
        ways = with_fence_first(ways)
    histories = tuple(replace(one, way=with_blockers(one.way, s, one.name)) for one in histories)
    others = tuple(with_own_plan(one, number) for number, one in enumerate(newer(s.cluster, ways), 1))
    notes, file = [*warnings(s), *finder.notes()], ""
    can_undelete = any(way.id is Cure.UNDELETE and way.plan for way in ways)
    for way in (way for way in ways if way.extract and not can_undelete):
        typed = ", and then ".join(f"`{one}`" for one in (way.before_extract, way.extract) if one)
        notes.append(("extract-instead", f"to save a deleted namespace without a restore, type {typed}"))
    try:
        file = str(writer.save_facts(keeps_older=bool(out) and not options.monitor))
    except (OSError, RunbookError) as error:
        notes.append(("facts-not-saved", f"the facts could not be saved: {reason(error)}"))
    return Report(s, tuple(ways), tuple(notes), histories, file, others)


def replay(facts: Facts, file: Path) -> Report:
    """Decide from saved facts. No plan is written, because the hosts may have changed since."""
    s = Situation.of(facts)
    if facts.blockers is None and decide(s)[0].id not in (Cure.NOTHING, Cure.INVESTIGATE):
        gap = NotChecked("plan-checks", "", "whether the plan's checks accept it: these facts do not say")
        s = Situation.of(replace(facts, not_checked=(*facts.not_checked, gap)))
    live = by_hand("for a plan, run triage with --host instead of --facts")

    def with_steps(way: Way) -> Way:
        if not way.open or way.id is Cure.NOTHING:
            return way
        if way.id is Cure.INVESTIGATE:
            return replace(way, steps=tuple(dict.fromkeys(investigation(s))))
        return replace(way, steps=(*map(by_hand, WAYS[way.id].work(s).by_hand), live))

    def if_blocked(way: Way, _: Situation, name: str) -> Way | None:
        blockers = [blocker for blocker in facts.blockers or () if blocker.way == name]
        return replace(way, steps=(live,)) if blockers and not has_guard(blockers) else None

    histories = tuple(replace(one, way=replace(one.way, steps=(live,))) if one.way.open else one for one in choices(s))
    decided, histories = with_blocked_restores(s, [with_steps(way) for way in decide(s)], histories, if_blocked)
    histories = tuple(replace(one, way=with_blockers(one.way, s, one.name)) for one in histories)
    ways = tuple(after_checks(decided, s))
    return Report(s, ways, tuple(warnings(s)), histories, str(file), tuple(newer(s.cluster, ways)))


def survey(asked: Request, options: Options, tell: Tell) -> tuple[Facts, Draft, Sequence[HostFacts]]:
    """Return all facts, the draft of a plan, and the hosts' first answers. Raises Refused and HostLocked."""
    tell("the first answers of the hosts")
    return _examined(asked, *ask_hosts(asked), options, tell)


def _examined(
    asked: Request, seen: Sequence[HostFacts], snapshot: Source, options: Options, tell: Tell
) -> tuple[Facts, Draft, Sequence[HostFacts]]:
    if membership.lacks_nodes(seen):  # one slow answer is no fault
        seen, snapshot = ask_hosts(asked)
    try:
        refuse_locked(seen)
    except HostLocked as error:
        if not options.despite_locks:
            raise
        return examine_without_plan(seen, error, tell), Draft(ssh=seen[0].place.ssh.for_others()), seen
    apart = (any(s.setup.unit for s in seen) or api_hosts.is_external(seen)) and not any(
        s.setup.member and s.setup.api and not s.setup.unit for s in seen
    )
    # A host that has lost its etcd.yaml is a finding here, and no reason to refuse the others.
    planned = [s for s in seen if s.setup.member or s.silent or (apart and (s.api_only or s.setup.kubeconfig))]
    try:
        draft = hosts_from(asked, planned if any(s.setup.member for s in seen) else seen, snapshot)
    except Refused as error:
        if all(s.silent for s in seen) or error.reference == "distribution-unsupported":  # nothing can be read
            raise
        return examine_without_plan(seen, error, tell), Draft(ssh=seen[0].place.ssh.for_others()), seen
    facts = examine(draft, seen, options, tell)
    cluster = facts.etcd or Cluster()
    return replace(facts, etcd=replace(cluster, notes=tuple(_notes(cluster, draft, seen)))), draft, seen


def _notes(cluster: Cluster, draft: Draft, seen: Sequence[HostFacts]) -> Iterator[tuple[str, str]]:
    """Yield the warnings that only the hosts' first answers show."""
    known = {m.node.host for m in (*cluster.members, *cluster.clients)}
    workers = {name for s in seen for n in s.registered.nodes if not n.control_plane for name in (n.name, *n.addresses)}
    strangers = [s for s in seen if s.place.host not in known and (s.silent or not workers & s.called)]
    for s in strangers:
        why = "it has no etcd that may start, and was examined as a worker; a repair plan with `add` would let it join"
        yield "host-ignored", f"{s.name} is no known member: {s.silent or why}"
    if membership.lacks_nodes(seen) and not all(s.silent for s in strangers):
        yield "nodes-unread", "no API server listed the Nodes, which show whether that host should join again"
    yield from (("virtual-ip", s.setup.virtual_login) for s in seen if s.setup.virtual_login)
    yield from (("api-host-missing", text) for text in draft.notes("api hosts"))
    versions = [
        *(s.setup.member.version for s in seen if s.setup.member),
        *(e.version for s in seen for e in s.statuses),
    ]
    if newer := untested(kubernetes=(s.setup.api.version for s in seen if s.setup.api), etcd=versions):
        yield "newer-versions", newer
    if damage := cluster.snapshot.damage:
        yield "snapshot-doubtful", damage


def _investigating(way: Way, writer: Writer, again: NextStep) -> Way:
    """Add the steps, but no plan: the loop ends here, because a person comes first."""
    s = writer.situation
    if s.cluster.runs_elsewhere:
        return replace(way, steps=(again,))
    way = replace(way, steps=tuple(dict.fromkeys(investigation(s))))
    way = writer.with_run(way, afterwards(s), "after-investigation", "after that: starts the pods without the back-off")
    return replace(way, plan="", steps=(*way.steps, again))


def _without_sudo(asked: Request, seen: Sequence[HostFacts]) -> NextStep:
    """Return the next triage for the user who has typed sudo. It omits ``-o``, whose files are now root's."""
    hosts = list(asked.hosts)
    if any(s.place.ssh.is_local for s in seen):  # the other hosts have got this machine's user, which was root
        for at, (word, s) in enumerate(zip(asked.hosts, seen, strict=True)):
            if failed_logins.lacks_users_keys(s) and word.startswith("root@") and not isinstance(word, HostArgument):
                hosts[at] = invocation.sudo_user() + word.removeprefix("root")
    return failed_logins.as_user(replace(asked, plans=None).to(hosts))


def _again(asked: Request, cluster: Cluster, user: str) -> NextStep:
    """Return the next triage, which also names the hosts that this one has learnt of."""
    more = [f"{user}@[{host}]" if ":" in host else f"{user}@{host}" for host in unnamed_hosts.to_name(cluster)]
    typed = asked.to([*asked.hosts, *more])
    if not more:
        return Again(typed, "shows what is left to do")
    return NextStep(typed, "reads all hosts" if cluster.runs_elsewhere else "shows what is left to do")
