"""The plans and commands of the ways that restore, and of ``readdress``, which may."""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from urllib.parse import unquote

from runbook.base import age_keys, invocation
from runbook.base.errors import NextStep, RunbookError
from runbook.base.text import listed, some
from runbook.cluster.repair_files import RESET
from runbook.discovery.draft import preview_command, run_command
from runbook.discovery.init import Made, Request, plan_from
from runbook.discovery.output_file import free_name, write
from runbook.hosts.commands import ssh_command
from runbook.members.recovery import early_copy
from runbook.model.network_address import host_and_port, is_self_address, parse_ip_address
from runbook.model.plan import CHOSEN_BY_TRIAGE
from runbook.sources.copies import search
from runbook.stores.sidecar import is_name
from runbook.survey.cause import Cure
from runbook.survey.facts import Facts, HostFacts
from runbook.survey.facts.certificates import ADMIN
from runbook.survey.facts.etcd import Cluster, Data, Member, names
from runbook.survey.facts.snapshot import Source
from runbook.survey.moved_hosts import MovedHost, moved_hosts
from runbook.triage.deletions import to_undo
from runbook.triage.newer_copies import Newer
from runbook.triage.plan_checks import has_guard
from runbook.triage.repair_plans import Writer, own_directory, reason
from runbook.triage.situation import Situation
from runbook.triage.way import Way, Work, by_hand
from runbook.triage.ways import restoring
from runbook.triage.ways.readdress import once_moved


def with_plan(way: Way, writer: Writer, asked: Request, seen: Sequence[HostFacts], stem: str = "") -> Way:
    """Add the steps, and write the plan under a free name.

    If the hosts must be prepared first, that repair is the way's ``plan``, because it is the one that can run now.
    A restore that its checks would refuse is not written: an `init` among the steps writes it when the hosts are fit.
    """
    cluster = writer.situation.cluster
    if not way.source:
        found = _searched(cluster)
        unusable = (f"{data.directory} on {data.member} ({data.why})" for data in cluster.set_aside if data.why)
        if directories := listed(unusable):
            found += f"; data that was set aside, but is not usable: {directories}"
        find = by_hand(f"fetch the newest backup from before the incident, and run triage with --snapshot FILE{found}")
        others = by_hand("if the cluster has other control planes, first name them with --host: they may have the data")
        knows_members = cluster.roster or len(cluster.members) > 1
        return replace(way, steps=(find,) if knows_members else (others, find))
    key = _key_to_fetch(restoring.source_of(cluster, way), way) or _key_to_fetch(cluster.snapshot, way)
    if key:  # without it, the other members may be unknown too
        return replace(way, steps=(key,))
    try:
        return _planned(way, writer, asked, seen, stem)
    except RunbookError as error:  # the findings are worth showing without a plan
        return replace(way, steps=(by_hand(f"no plan could be written: {error.message}"),))


def with_blocked_plan(way: Way, writer: Writer, asked: Request, seen: Sequence[HostFacts], stem: str) -> Way | None:
    """Like :func:`with_plan`, but only if checks refuse the plan, and all of them can be ignored."""
    s = writer.situation
    setting = _setting(way, writer, seen)
    if not writer.checks or setting.preparation != Work():
        return None
    try:
        plan = _drafted(way, s.cluster, asked, _hosts(s, asked, seen), setting, stem)
        blockers = replace(writer.checks, found=[]).blockers(plan.made.text, plan.file, plan.size)
    except RunbookError:
        return None
    if not blockers or has_guard(blockers):
        return None
    writer.checks.found.extend(blockers)
    return with_plan(way, replace(writer, checks=None), asked, seen, stem)


def _searched(cluster: Cluster) -> str:
    """Say where the search has been, and what it saw."""
    if not cluster.searched:
        return f"; files on the hosts: {listed(cluster.found)}" if cluster.found else ""
    saw = some([f"{one.place} ({one.saw})" for one in cluster.searched if one.saw], 3)
    said = f" or --snapshot host://{cluster.members[0].name}/PATH; it has searched {search.WHERE}"
    result = f"only {saw}" if saw else "nothing"
    return f"{said}, and saw {result}"


def for_newer(one: Newer, writer: Writer, asked: Request, seen: Sequence[HostFacts], stem: str) -> Newer:
    """Add the plan for a copy that no other way restores. From a host that no plan can have, a person fetches it."""
    if not one.way:
        return one
    host = next((s for s in seen if s.place.host == one.copy.unplanned_host), None)
    if not host:
        return replace(one, way=with_plan(one.way, writer, asked, seen, stem))
    path = unquote(one.copy.source.removeprefix(f"host://{host.label}").replace("?name=", "/"))
    if not one.copy.snapshot or not path.startswith("/") or "?" in path or is_name(Path(path).name):
        move = by_hand("copy its directory to the same place on a member's host, and run triage again")
        return replace(one, way=replace(one.way, steps=(move,)))
    file = (writer.out or Path()).absolute() / f"{stem}-{one.copy.snapshot.sha256[:8]}.db"
    typed = f"(umask 077; {ssh_command(host.place, 'cat', path)} > {shlex.quote(str(file))})"
    fetch = NextStep(typed, "fetches it; the file has every Secret, so delete it afterwards")
    here = replace(one.copy, source=file.as_uri(), snapshot=replace(one.copy.snapshot, url=file.as_uri()))
    s = writer.situation
    writer = replace(writer, situation=replace(s, cluster=replace(s.cluster, copies=(here, *s.cluster.copies))))
    way = with_plan(replace(one.way, source=here.source), writer, asked, seen, stem)
    return replace(one, way=replace(way, steps=(fetch, *way.steps)))


@dataclass(frozen=True)
class _Setting:
    """Where the plan goes, and what the hosts need first. ``at_once``: no preview is advised before the run."""

    out: Path | None
    at_once: bool
    starts_kubelets: bool
    preparation: Work


@dataclass(frozen=True)
class _Hosts:
    """Who takes part. ``kept`` is by the words of ``--host``, and ``gone`` has the addresses that no plan can have."""

    kept: dict[str, HostFacts]
    silent: list[Member]
    gone: set[str]
    leaves_silent_out: bool

    @property
    def shrinks(self) -> bool:
        """Whether the restored cluster has fewer members."""
        return self.leaves_silent_out or bool(self.gone)


@dataclass(frozen=True)
class _Plan:
    """A plan's text, and the `init` that writes the same."""

    file: Path
    init: Request
    hosts: Sequence[HostFacts]
    made: Made
    size: int
    """Of its snapshot, in bytes."""

    def typed(self, file: Path) -> str:
        """Return the command that writes it to this file."""
        return replace(self.init, out=file).typed().removesuffix(" --force")


def _planned(way: Way, writer: Writer, asked: Request, seen: Sequence[HostFacts], stem: str) -> Way:
    s = writer.situation
    stem = stem or way.id
    setting = _setting(way, writer, seen)
    again = by_hand(f"then run triage again{'' if setting.out else ' with -o'}, which writes the plan")
    work_first = (*map(by_hand, setting.preparation.by_hand), again)
    extracts = setting.out and way.id is Cure.POINT and not s.cluster.lacks_object
    if setting.preparation.by_hand and not extracts:  # the plan's checks would refuse it
        return replace(way, steps=work_first)
    hosts = _hosts(s, asked, seen)
    plan = _drafted(way, s.cluster, asked, hosts, setting, stem)
    is_written = _write_if_fit(plan, writer, setting)
    way = replace(way, plan=str(plan.file) if is_written else "", steps=tuple(_before_the_run(s, hosts, plan.made)))
    if extracts:
        way = _with_extract(way, s.cluster, plan)
    if setting.preparation.by_hand:
        return replace(way, plan="", steps=work_first)
    way = writer.with_run(
        way, setting.preparation.repairs, f"before-{stem}", "puts etcd.yaml right, and starts the kubelets"
    )
    if way.blocked_by:
        return replace(way, steps=(*way.steps, again))
    if asked.moved and not is_written:  # `init` would write a plan for the old addresses
        return way
    writing = () if is_written else (NextStep(plan.typed(plan.file), "writes the plan"),)
    return replace(way, steps=(*way.steps, *writing, *_running(way, s, plan, setting), *_after_the_run(s, hosts)))


def _setting(way: Way, writer: Writer, seen: Sequence[HostFacts]) -> _Setting:
    s = writer.situation
    out = writer.out
    # On the host itself, one command shall be enough: the plan is written, and `run` makes the preview's checks.
    at_once = not out and any(host.place.ssh.is_local for host in seen)
    needs_triage = restoring.source_of(s.cluster, way).is_database  # `init` never vouches for such a file
    if at_once or (needs_triage and not out):
        with contextlib.suppress(OSError, RunbookError):
            out = own_directory()
    starts = bool(out) and restoring.can_start_kubelets(s)
    preparation = restoring.preparation(s, starts_kubelets=starts and restoring.may_start_kubelets(s))
    return _Setting(out, at_once, starts, preparation)


def _hosts(s: Situation, asked: Request, seen: Sequence[HostFacts]) -> _Hosts:
    silent = [m for m in s.cluster.members if m.silent and m.started]
    gone = {m.node.host for m in restoring.gone(s)}
    leaves_silent_out = bool(restoring.left_out(s))
    awaited = set() if leaves_silent_out else {m.node.host for m in silent}
    apis = {m.node.host for m in s.cluster.clients}  # a restore must stop each of them
    kept = {}
    for word, host in zip(asked.hosts, seen, strict=True):
        address = host.place.host
        if host.silent and address not in awaited | apis:
            continue
        if host.setup.unit and address in gone:
            continue
        is_worker = not (host.setup.api or address in gone)
        if host.setup.member or address in apis or is_worker:
            kept[word] = host
    return _Hosts(kept, silent, gone, leaves_silent_out)


def _drafted(way: Way, cluster: Cluster, asked: Request, hosts: _Hosts, setting: _Setting, stem: str) -> _Plan:
    file = free_name((setting.out or Path()) / f"{stem}.yaml")
    init = replace(
        asked,
        verb="init",
        hosts=tuple(hosts.kept),
        snapshot=way.source,
        out=file,
        start_kubelet=setting.starts_kubelets,
        after_a_restore=way.id is Cure.POINT and not cluster.serves_its_data,
    )
    there = asked.for_plans.added_to(list(hosts.kept.values()))
    source = restoring.source_of(cluster, way)
    made = plan_from(init, there, replace(source, hints=(CHOSEN_BY_TRIAGE, *source.hints)))
    return _Plan(file, init, there, made, source.size)


def _write_if_fit(plan: _Plan, writer: Writer, setting: _Setting) -> bool:
    """Run the plan's checks, and write it if it can run now."""
    checks = writer.checks
    if checks and setting.preparation != Work():  # the others would only find what is to be prepared
        checks = replace(checks, is_brief=True)
    if checks and has_guard(checks.blockers(plan.made.text, plan.file, plan.size)):
        return False
    if not setting.out or restoring.preparation(writer.situation, starts_kubelets=setting.starts_kubelets) != Work():
        return False
    write(plan.file, plan.made.text, False, plan.typed)
    return True


def _with_extract(way: Way, cluster: Cluster, plan: _Plan) -> Way:
    lost = to_undo(cluster.deletions)[-1].namespace
    hosts = plan.file if way.plan else plan.file.with_name(f"{lost}-hosts.yaml")
    words = ("runbook", "snapshot", "extract", way.source, "--plan", str(hosts), "-n", lost, "-o", f"{lost}.yaml")
    return replace(way, extract=shlex.join(words), before_extract="" if way.plan else plan.typed(hosts))


def _before_the_run(s: Situation, hosts: _Hosts, made: Made) -> Iterator[NextStep]:
    silent = names(hosts.silent)
    if hosts.leaves_silent_out:
        yield by_hand(f"keep {silent} powered off until reinstalled: the old etcd must never start again")
    if hosts.shrinks and not s.cluster.stacked:
        yield by_hand("remove the members that the plan leaves out from --etcd-servers of each API server")
    if hosts.silent and not hosts.leaves_silent_out:
        yield by_hand(f"bring {silent} back if you can, and run triage again; the run below goes on without it")
    yield from (by_hand(note) for note in made.draft.notes("upload") if note in made.warnings)
    if made.draft.workers or made.draft.notes("workers"):  # a note says that they are unknown
        yield from _shield_workers(s)


def _running(way: Way, s: Situation, plan: _Plan, setting: _Setting) -> Iterator[NextStep]:
    at_once = setting.at_once
    if way.id is Cure.POINT and s.cluster.quorum and way.source.startswith("member://"):
        at_once |= s.facts.largest_database >= early_copy.LARGE  # etcd could compact during a preview
    name = shlex.quote(str(plan.file))
    if not at_once:
        yield NextStep(preview_command(plan.made.draft, plan.hosts, name), "shows what is lost; changes nothing")
    asks = "checks the hosts, shows what is lost, and asks before it changes anything"
    yield NextStep(run_command(plan.made.draft, plan.hosts, name), asks if at_once else "")


def _after_the_run(s: Situation, hosts: _Hosts) -> Iterator[NextStep]:
    if not hosts.shrinks:
        return
    if not s.cluster.stacked:
        yield by_hand("to grow the cluster again, write a repair plan with `add`")
        return
    if unfit := hosts.gone - {m.node.host for m in s.cluster.members if s.process(m).was_reset}:
        yield by_hand(f"{listed(sorted(unfit))} can only join again after {RESET}")
    yield by_hand("to add members again, run the repair plan that the restore names, or triage again")


def _key_to_fetch(snapshot: Source, way: Way) -> NextStep | None:
    """Return the step for a source that this machine cannot decrypt."""
    if not (snapshot.recipients and way.source.startswith(snapshot.url)):
        return None
    why = age_keys.missing_from_environment(snapshot.recipients)
    if not why:
        return None
    how = f"type `export {age_keys.IDENTITY}=FILE`, and run triage again"
    if invocation.has_sudo():
        how = f"and run triage again with `{age_keys.IDENTITY}=FILE` after sudo"
    said = f"the snapshot is encrypted for {listed(snapshot.recipients)}, but {why}"
    return by_hand(f"{said}: fetch the private key, {how}; it then writes the plan")


def _shield_workers(s: Situation) -> Iterator[NextStep]:
    """Yield the work that keeps kubelets from an empty cluster which may start. One that runs has its own warning."""
    may_start = (m for m in restoring.hosts_of(s) if m.data is Data.MISSING and not s.process(m).is_fenced)
    if wiped := names(list(may_start)):
        hosts = wiped if s.cluster.stacked else "all API servers"
        yield by_hand(
            f"if the run must wait, take {hosts} out of the load balancer, or type `systemctl stop kubelet` on the "
            "workers, until it begins: an empty etcd may start, and kubelets would delete their pods"
        )


def for_move(way: Way, writer: Writer, asked: Request, seen: Sequence[HostFacts]) -> Way:
    """Add the steps, and write the plan. No `runbook init` could write it, so it is written without ``-o`` too."""
    facts = writer.situation.facts
    moved = tuple(moved_hosts(facts))
    asked = replace(asked, moved=moved)
    try:
        if way.source:
            writer = replace(writer, situation=once_moved(writer.situation), out=writer.out or own_directory())
            way = with_plan(way, writer, asked, seen)
        else:
            with_etcd = asked.for_plans.added_to([s for s in seen if s.setup.member or s.silent])
            draft = plan_from(replace(asked, verb="init", plans=None), with_etcd, Source()).draft
            # Workers that use a load balancer's address need no change, and so no login.
            endpoints = _endpoints(facts)
            if all(parse_ip_address(host) for host in endpoints) and endpoints.isdisjoint(_old_and_new(moved)):
                draft.workers = []
            way = replace(writer, draft=replace(draft, source=writer.draft.source)).with_plan(way)
    except (OSError, RunbookError) as error:  # the findings are worth showing without a plan
        return replace(way, steps=(by_hand(f"no plan could be written: {reason(error)}"),))
    return replace(way, steps=(*_before_move(facts, moved), *way.steps))


def _endpoints(facts: Facts) -> set[str]:
    """Return the hosts of the servers in the admins' kubeconfigs."""
    files = (host.certificates.of(ADMIN) for host in facts.hosts if host.certificates)
    servers = (host_and_port(file.server, 0) for file in files if file)
    hosts = {host for host, _ in filter(None, servers) if not is_self_address(host)}
    return hosts or {""}


def _old_and_new(moved: Sequence[MovedHost]) -> set[str]:
    """Return the old and the new addresses."""
    return {one.old for one in moved} | {one.new for one in moved}


def _before_move(facts: Facts, moved: Sequence[MovedHost]) -> Iterator[NextStep]:
    yield by_hand(
        f"make {listed(one.new for one in moved)} static, or reserve it in DHCP, so that it outlasts a reboot"
    )
    for one in moved:
        if one.others:
            yield by_hand(f"{one.name} also has {listed(one.others[:4])}; if that is the right one, correct the plan")
    members = facts.etcd.members if facts.etcd else ()
    direct = {"", *_old_and_new(moved), *(m.node.address for m in members)}
    if fronts := sorted(_endpoints(facts) - direct):
        yield by_hand(f"give the load balancer or the DNS name {listed(fronts)} the new addresses")
