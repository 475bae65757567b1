"""The plans and commands of the ways that restore, and of ``readdress``, which may."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from urllib.parse import unquote

from runbook.base import age_keys, invocation
from runbook.base.errors import NextStep, RunbookError
from runbook.base.pasting import format_command, format_word
from runbook.base.text import list_first_few, listed
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies.deletions import select_deletions_to_undo
from runbook.control_plane.facts.moved_hosts import MovedHost, find_moved_hosts
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.control_plane.facts.records.certificates import ADMIN
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState, MemberFacts, list_names
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs.repair_files import describe_reset
from runbook.plan.network_address import host_and_port, is_self_address, parse_ip_address
from runbook.plan.plan import CHOSEN_BY_TRIAGE, OFFERED_BY_TRIAGE
from runbook.snapshots.members.recovery import early_copy
from runbook.snapshots.sources.copies import search
from runbook.snapshots.sources.copies.timing import Timing
from runbook.snapshots.stores.sidecar import is_name
from runbook.triage.newer_copies import NewerOption
from runbook.triage.plan_checks import has_unignorable
from runbook.triage.plan_writing.draft import preview_command, run_command
from runbook.triage.plan_writing.init import GeneratedPlan, InitRequest, init_command, make_plan_from
from runbook.triage.plan_writing.kept_commands import BY_HAND
from runbook.triage.plan_writing.output_file import find_free_name, write
from runbook.triage.plan_writing.planned_paths import with_planned_credentials
from runbook.triage.plan_writing.repeating import repeat_with_hosts
from runbook.triage.repair_plans import PlanWriter, describe_write_error, make_plans_directory
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, Work, by_hand
from runbook.triage.ways import restoring
from runbook.triage.ways.readdress import situation_after_move


def with_plan(
    way: Way, writer: PlanWriter, request: InitRequest, seen: Sequence[HostFacts], plan_name: str = ""
) -> Way:
    """Add the steps, and write the plan under a free name.

    If the hosts must be prepared first, that repair is the way's ``plan``, because it is the one that can run now.
    A restore that its checks would refuse is not written: an `init` among the steps writes it when the hosts are fit.
    """
    cluster = writer.situation.cluster
    if not way.source:
        search_note = _describe_search(cluster)
        unusable = (f"{data.directory} on {data.member} ({data.why})" for data in cluster.set_aside if data.why)
        if directories := listed(unusable):
            search_note += f"; data that was set aside, but is not usable: {directories}"
        find = by_hand(
            f"fetch the newest backup from before the incident, and run triage with --snapshot FILE{search_note}"
        )
        others = by_hand("if the cluster has other control planes, first name them with --host: they may have the data")
        knows_members = cluster.roster or len(cluster.members) > 1
        return replace(way, steps=(find,) if knows_members else (others, find))
    key = _step_to_fetch_key(restoring.find_source(cluster, way), way) or _step_to_fetch_key(cluster.snapshot, way)
    if key:  # without it, the other members may be unknown too
        return replace(way, steps=(key,))
    try:
        return _plan_restore(way, writer, request, seen, plan_name)
    except RunbookError as error:  # the findings are worth showing without a plan
        return replace(way, steps=(by_hand(f"no plan could be written: {error.message}"),))


def with_blocked_plan(
    way: Way, writer: PlanWriter, request: InitRequest, seen: Sequence[HostFacts], plan_name: str
) -> Way | None:
    """Add the plan as :func:`with_plan` does, if checks refuse it and all of them can be ignored; else return None."""
    situation = writer.situation
    setting = _decide_setting(way, writer, seen)
    if not writer.checks or setting.preparation != Work():
        return None
    try:
        plan = _draft_plan(way, situation.cluster, request, _select_hosts(situation, request, seen), setting, plan_name)
        blockers = replace(writer.checks, found_blockers=[]).find_blockers(plan.made.text, plan.file, plan.size)
    except RunbookError:
        return None
    if not blockers or has_unignorable(blockers):
        return None
    writer.checks.found_blockers.extend(blockers)
    return with_plan(way, replace(writer, checks=None), request, seen, plan_name)


def _describe_search(cluster: ClusterFacts) -> str:
    """Say where the search has been, and what it saw."""
    if not cluster.searched:
        return f"; files on the hosts: {listed(cluster.found)}" if cluster.found else ""
    saw = list_first_few([f"{searched.place} ({searched.saw})" for searched in cluster.searched if searched.saw], 3)
    text = f" or --snapshot host://{cluster.members[0].name}/PATH. Triage has searched {search.SEARCHED_PLACES}"
    result = f"only {saw}" if saw else "nothing"
    if any(searched.limit for searched in cluster.searched):
        result += ", but the search was incomplete"
    return f"{text}, and found {result}"


def with_key_to_compare(newer_copy: NewerOption) -> NewerOption:
    """For a cluster that needs nothing: if this machine cannot decrypt the copy, ask only for its key."""
    way, snapshot = newer_copy.way, newer_copy.copy.snapshot
    if newer_copy.timing is Timing.GIVEN_UP:
        return newer_copy
    if way and snapshot and (step := _step_to_fetch_key(snapshot, way, "compares the backup with the cluster")):
        return replace(newer_copy, way=replace(way, steps=(step,)), awaits_key=True)
    return newer_copy


def with_plan_for_newer(
    newer_copy: NewerOption, writer: PlanWriter, request: InitRequest, seen: Sequence[HostFacts], plan_name: str
) -> NewerOption:
    """Add the plan for a copy that no other way restores. From a host that no plan can have, a person fetches it."""
    if not newer_copy.way:
        return newer_copy
    host = next((situation for situation in seen if situation.place.host == newer_copy.copy.unplanned_host), None)
    if not host:
        return replace(newer_copy, way=with_plan(newer_copy.way, writer, request, seen, plan_name))
    path = unquote(newer_copy.copy.source.removeprefix(f"host://{host.label}").replace("?name=", "/"))
    if not newer_copy.copy.snapshot or not path.startswith("/") or "?" in path or is_name(Path(path).name):
        move = by_hand("copy its directory to the same place on a member's host, and run triage again")
        return replace(newer_copy, way=replace(newer_copy.way, steps=(move,)))
    file = (writer.out or Path()).absolute() / f"{plan_name}-{newer_copy.copy.snapshot.sha256[:8]}.db"
    command = format_command(t"(umask 077; {ssh_command(host.place, 'cat', path):shell} > {file})")
    fetch = NextStep(command, "downloads that copy; the file contains every Secret, so delete it afterwards")
    local_copy = replace(
        newer_copy.copy, source=file.as_uri(), snapshot=replace(newer_copy.copy.snapshot, url=file.as_uri())
    )
    situation = writer.situation
    writer = replace(
        writer,
        situation=replace(
            situation, cluster=replace(situation.cluster, copies=(local_copy, *situation.cluster.copies))
        ),
    )
    way = with_plan(replace(newer_copy.way, source=local_copy.source), writer, request, seen, plan_name)
    return replace(newer_copy, way=replace(way, steps=(fetch, *way.steps)))


@dataclass(frozen=True)
class _RestoreSetting:
    """Where the plan goes, and what the hosts need first. ``at_once``: no preview is advised before the run."""

    out: Path | None
    at_once: bool
    starts_kubelets: bool
    preparation: Work


@dataclass(frozen=True)
class _RestoreHosts:
    """Who takes part. ``kept`` is by the words of ``--host``, and ``gone`` has the addresses that no plan can have."""

    kept: dict[str, HostFacts]
    silent: list[MemberFacts]
    gone: set[str]
    leaves_silent_out: bool

    @property
    def shrinks(self) -> bool:
        """Whether the restored cluster has fewer members."""
        return self.leaves_silent_out or bool(self.gone)


@dataclass(frozen=True)
class _DraftedPlan:
    """A plan's text, and the `init` that writes the same."""

    file: Path
    init: InitRequest
    hosts: Sequence[HostFacts]
    made: GeneratedPlan
    size: int
    """Of its snapshot, in bytes."""


def _plan_restore(way: Way, writer: PlanWriter, request: InitRequest, seen: Sequence[HostFacts], plan_name: str) -> Way:
    situation = writer.situation
    plan_name = plan_name or way.id
    setting = _decide_setting(way, writer, seen)
    next_triage = by_hand(f"then run triage again{'' if setting.out else ' with -o'}, which writes the plan")
    work_first = (*map(by_hand, setting.preparation.by_hand), next_triage)
    extracts = setting.out and way.id is Cure.POINT and not situation.cluster.lacks_needed_object
    if setting.preparation.by_hand and not extracts:  # the plan's checks would refuse it
        return replace(way, steps=work_first)
    hosts = _select_hosts(situation, request, seen)
    plan = _draft_plan(way, situation.cluster, request, hosts, setting, plan_name)
    is_written = _write_if_fit(plan, writer, setting)
    way = replace(
        way, plan=str(plan.file) if is_written else "", steps=tuple(_steps_before_run(situation, hosts, plan.made))
    )
    if extracts:
        way = _with_extract(way, situation.cluster, plan)
    if setting.preparation.by_hand:
        return replace(way, plan="", steps=work_first)
    way = writer.with_run(
        way, setting.preparation.repairs, f"before-{plan_name}", "corrects etcd's settings, and starts the kubelets"
    )
    if way.blocked_by:
        return replace(way, steps=(*way.steps, next_triage))
    if request.moved_hosts and not is_written:  # `init` would write a plan for the old addresses
        return way
    if request.origin and not is_written:  # `init` would drop the team's steps
        plans = request.plans or (None if writer.writes_restores else Path("plans"))
        return replace(way, steps=(*way.steps, repeat_with_hosts(request.hosts, "writes the plan", {"-o": plans})))
    writing = () if is_written else (init_command(plan.init, plan.file, "writes the plan"),)
    return replace(
        way,
        steps=(
            *way.steps,
            *writing,
            *_steps_to_run(way, situation, plan, setting),
            *_steps_after_run(situation, hosts),
        ),
    )


def _decide_setting(way: Way, writer: PlanWriter, seen: Sequence[HostFacts]) -> _RestoreSetting:
    situation = writer.situation
    out = writer.out
    # On the host itself, one command shall be enough: the plan is written, and `run` makes the preview's checks.
    at_once = not out and any(host.place.ssh.is_local for host in seen)
    # `init` never vouches for a bare database.
    needs_triage = writer.writes_restores or restoring.find_source(situation.cluster, way).is_database
    if at_once or (needs_triage and not out):
        with contextlib.suppress(OSError, RunbookError):
            out = make_plans_directory()
    starts_kubelets = bool(out) and restoring.can_start_kubelets(situation)
    preparation = restoring.plan_preparation(
        situation, starts_kubelets=starts_kubelets and restoring.may_start_kubelets(situation)
    )
    return _RestoreSetting(out, at_once, starts_kubelets, preparation)


def _select_hosts(situation: Situation, request: InitRequest, seen: Sequence[HostFacts]) -> _RestoreHosts:
    silent = [member for member in situation.cluster.members if member.is_silent and member.started]
    gone = {member.node.host for member in restoring.find_gone_members(situation)}
    leaves_silent_out = bool(restoring.find_left_out_members(situation))
    awaited = set() if leaves_silent_out else {member.node.host for member in silent}
    api_hosts = {member.node.host for member in situation.cluster.clients}  # a restore must stop each of them
    kept = {}
    for host_argument, host in zip(request.hosts, seen, strict=True):
        address = host.place.host
        if host.why_silent and address not in awaited | api_hosts:
            continue
        if host.setup.unit and address in gone:
            continue
        is_worker = not (host.setup.api or address in gone)
        if host.setup.member or address in api_hosts or is_worker:
            kept[host_argument] = host
    return _RestoreHosts(kept, silent, gone, leaves_silent_out)


def _draft_plan(
    way: Way,
    cluster: ClusterFacts,
    request: InitRequest,
    hosts: _RestoreHosts,
    setting: _RestoreSetting,
    plan_name: str,
) -> _DraftedPlan:
    file = find_free_name((setting.out or Path()) / f"{plan_name}.yaml")
    init = replace(
        request,
        verb="init",
        hosts=tuple(hosts.kept),
        snapshot=way.source,
        out=file,
        start_kubelet=setting.starts_kubelets,
        may_follow_restore=way.id is Cure.POINT and not cluster.serves_its_data,
    )
    plan_hosts = request.plan_facts.add_to(list(hosts.kept.values()))
    if request.origin and not request.moved_hosts:  # a move issues certificates beside the one that the plan names
        plan_hosts = with_planned_credentials(request.origin.plan, plan_hosts)
    source = restoring.find_source(cluster, way)
    copy = cluster.copy_of(way.source)
    is_only_offered = way.rank is Rank.HELD_BACK or (copy and not copy.chosen)
    comment = OFFERED_BY_TRIAGE if is_only_offered else CHOSEN_BY_TRIAGE
    generated = make_plan_from(init, plan_hosts, replace(source, hints=(comment, *source.hints)))
    return _DraftedPlan(file, init, plan_hosts, generated, source.size)


def _write_if_fit(plan: _DraftedPlan, writer: PlanWriter, setting: _RestoreSetting) -> bool:
    """Run the plan's checks, and write it if it can run now."""
    checks = writer.checks
    if checks and setting.preparation != Work():  # the others would only find what is to be prepared
        checks = replace(checks, is_brief=True)
    if checks and has_unignorable(checks.find_blockers(plan.made.text, plan.file, plan.size)):
        return False
    if (
        not setting.out
        or restoring.plan_preparation(writer.situation, starts_kubelets=setting.starts_kubelets) != Work()
    ):
        return False
    write(plan.file, plan.made.text, False)
    return True


def _with_extract(way: Way, cluster: ClusterFacts, plan: _DraftedPlan) -> Way:
    namespace = select_deletions_to_undo(cluster.deletions)[-1].namespace
    origin = plan.init.origin
    existing_file = plan.file if way.plan else origin and origin.plan.file
    hosts_file = existing_file or plan.file.with_name(f"{namespace}-hosts.yaml")
    options = {"--plan": hosts_file, "-n": namespace, "-o": f"{namespace}.yaml"}
    return replace(
        way,
        extract=format_command(t"runbook snapshot extract {way.source} {options}"),
        before_extract="" if existing_file else init_command(plan.init, hosts_file).command,
    )


def _steps_before_run(situation: Situation, hosts: _RestoreHosts, generated: GeneratedPlan) -> Iterator[NextStep]:
    silent = list_names(hosts.silent)
    if hosts.leaves_silent_out:
        yield by_hand(f"keep {silent} powered off until reinstalled, because the old etcd must never start again")
    if hosts.shrinks and not situation.cluster.stacked:
        yield by_hand("remove the members that the plan leaves out from --etcd-servers of each API server")
    if hosts.silent and not hosts.leaves_silent_out:
        yield by_hand(
            f"bring {silent} back if you can, and run triage again; otherwise, the run below continues without it"
        )
    for key in ("upload", "name", BY_HAND):
        yield from (by_hand(note) for note in generated.draft.notes(key) if note in generated.warnings)
    if generated.draft.workers or generated.draft.notes("workers"):  # a note says that they are unknown
        yield from _shield_workers(situation)


def _steps_to_run(way: Way, situation: Situation, plan: _DraftedPlan, setting: _RestoreSetting) -> Iterator[NextStep]:
    at_once = setting.at_once
    if way.id is Cure.POINT and situation.cluster.has_quorum and way.source.startswith("member://"):
        at_once |= situation.facts.largest_database >= early_copy.LARGE_BYTES  # etcd could compact during a preview
    name = format_word(plan.file)
    if not at_once:
        yield NextStep(
            preview_command(plan.made.draft, plan.hosts, name),
            "a dry run: shows what you would lose, and changes nothing",
        )
    asks = "checks the hosts, shows what you would lose, and asks before it changes anything"
    notes = [asks] if at_once else []
    if plan.init.origin and plan.made.draft.kept["steps"]:
        notes.append(f"includes the custom steps of {plan.init.origin.plan.file.name}")
    yield NextStep(run_command(plan.made.draft, plan.hosts, name), "; ".join(notes))


def _steps_after_run(situation: Situation, hosts: _RestoreHosts) -> Iterator[NextStep]:
    if not hosts.shrinks:
        return
    if not situation.cluster.stacked:
        yield by_hand("to grow the cluster again, write a repair plan with `add`")
        return
    if unfit := hosts.gone - {
        member.node.host for member in situation.cluster.members if situation.process(member).was_reset
    }:
        reset = describe_reset(*(member.node.paths.data_dir for member in situation.cluster.members))
        yield by_hand(f"{listed(sorted(unfit))} can only join again after {reset}")
    yield by_hand("to add members again, run the repair plan that the restore prints at its end, or run triage again")


def _step_to_fetch_key(snapshot: SnapshotCandidate, way: Way, then: str = "writes the plan") -> NextStep | None:
    """Return the step for a source that this machine cannot decrypt."""
    if not (snapshot.recipients and way.source.startswith(snapshot.url)):
        return None
    why = age_keys.describe_missing_identity(snapshot.recipients)
    if not why:
        return None
    how = f"type `export {age_keys.IDENTITY_VARIABLE}=FILE`, and run triage again"
    if invocation.has_sudo():
        how = f"and run triage again with `{age_keys.IDENTITY_VARIABLE}=FILE` after sudo"
    text = f"the snapshot is encrypted for {listed(snapshot.recipients)}, but {why}"
    return by_hand(f"{text}: fetch the private key, {how}; it then {then}")


def _shield_workers(situation: Situation) -> Iterator[NextStep]:
    """Yield the work that keeps kubelets from an empty cluster which may start.

    One that runs has its own warning. Its host is named too, or the load balancer would send every kubelet there.
    """
    without_data = [
        member
        for member in restoring.find_hosts_to_restore(situation)
        if member.data in (MemberDataState.MISSING, MemberDataState.EMPTY) and not situation.process(member).is_fenced
    ]
    if any(member.data is MemberDataState.MISSING for member in without_data):
        hosts = list_names(without_data) if situation.cluster.stacked else "all API servers"
        yield by_hand(
            "an empty etcd may start, and kubelets would then delete their pods. If you cannot restore right now, "
            f"take {hosts} out of the load balancer, or type `systemctl stop kubelet` on the workers, until the "
            "restore begins"
        )


def with_plan_for_move(way: Way, writer: PlanWriter, request: InitRequest, seen: Sequence[HostFacts]) -> Way:
    """Add the steps, and write the plan. No `runbook init` could write it, so it is written without ``-o`` too."""
    facts = writer.situation.facts
    moved = tuple(find_moved_hosts(facts))
    request = replace(request, moved_hosts=moved)
    try:
        if way.source:
            writer = replace(
                writer, situation=situation_after_move(writer.situation), out=writer.out or make_plans_directory()
            )
            way = with_plan(way, writer, request, seen)
        else:
            with_etcd = request.plan_facts.add_to([host for host in seen if host.setup.member or host.why_silent])
            draft = make_plan_from(replace(request, verb="init", plans=None), with_etcd, SnapshotCandidate()).draft
            # Workers that use a load balancer's address need no change, and so no login.
            endpoints = _find_api_endpoints(facts)
            if all(parse_ip_address(host) for host in endpoints) and endpoints.isdisjoint(
                _old_and_new_addresses(moved)
            ):
                draft.workers = []
            way = replace(writer, draft=replace(draft, source=writer.draft.source)).with_plan(way)
    except (OSError, RunbookError) as error:  # the findings are worth showing without a plan
        return replace(way, steps=(by_hand(f"no plan could be written: {describe_write_error(error)}"),))
    return replace(way, steps=(*_steps_before_move(facts, moved), *way.steps))


def _find_api_endpoints(facts: Facts) -> set[str]:
    """Return the hosts of the servers in the admins' kubeconfigs."""
    files = (host.certificates.with_role(ADMIN) for host in facts.hosts if host.certificates)
    servers = (host_and_port(file.server, 0) for file in files if file)
    hosts = {host for host, _ in filter(None, servers) if not is_self_address(host)}
    return hosts or {""}


def _old_and_new_addresses(moved: Sequence[MovedHost]) -> set[str]:
    """Return the old and the new addresses."""
    return {moved_host.old for moved_host in moved} | {moved_host.new for moved_host in moved}


def _steps_before_move(facts: Facts, moved: Sequence[MovedHost]) -> Iterator[NextStep]:
    new_addresses = listed(moved_host.new for moved_host in moved)
    yield by_hand(f"make {new_addresses} static, or reserve it in DHCP, so that it outlasts a reboot")
    for moved_host in moved:
        if moved_host.others:
            others = listed(moved_host.others[:4])
            yield by_hand(f"{moved_host.name} also has {others}; if that is the right one, correct the plan")
    members = facts.etcd.members if facts.etcd else ()
    direct = {"", *_old_and_new_addresses(moved), *(member.node.address for member in members)}
    if load_balancers := sorted(_find_api_endpoints(facts) - direct):
        yield by_hand(f"give the load balancer or the DNS name {listed(load_balancers)} the new addresses")
