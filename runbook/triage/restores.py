"""The plans and commands of the ways that restore, and of ``readdress``, which may."""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from urllib.parse import unquote

from runbook.base import age_keys, invocation
from runbook.base.errors import NextStep, RunbookError
from runbook.base.text import listed, some
from runbook.cluster.repair_files import RESET
from runbook.discovery.draft import preview_command, run_command
from runbook.discovery.init import Request, plan_from
from runbook.discovery.output_file import free_name, write
from runbook.hosts.commands import ssh_command
from runbook.members.recovery import early_copy
from runbook.model.network_address import host_and_port, is_own, url_address
from runbook.model.plan import BY_TRIAGE
from runbook.sources.copies import search
from runbook.stores.sidecar import is_name
from runbook.survey.cause import Cure
from runbook.survey.facts import Facts, HostFacts
from runbook.survey.facts.certificates import ADMIN
from runbook.survey.facts.etcd import Cluster, Data, names
from runbook.survey.facts.snapshot import Source
from runbook.survey.moved_hosts import MovedHost, moved_hosts
from runbook.triage.deletions import to_undo
from runbook.triage.newer_copies import Newer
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
        found += f"; data that was set aside, but is not usable: {said}" if (said := listed(unusable)) else ""
        find = by_hand(f"fetch the newest backup from before the incident, and run triage with --snapshot FILE{found}")
        others = by_hand("if the cluster has other control planes, first name them with --host: they may have the data")
        return replace(way, steps=(find,) if cluster.roster or cluster.members[1:] else (others, find))
    if key := _key_to_fetch(restoring.source_of(cluster, way), way) or _key_to_fetch(
        cluster.snapshot, way
    ):  # without it, the other members may be unknown too
        return replace(way, steps=(key,))
    try:
        return _planned(way, writer, asked, seen, stem)
    except RunbookError as error:  # the findings are worth showing without a plan
        return replace(way, steps=(by_hand(f"no plan could be written: {error.message}"),))


def _searched(cluster: Cluster) -> str:
    """Say where the search has been, and what it saw."""
    if not cluster.searched:
        return f"; files on the hosts: {listed(cluster.found)}" if cluster.found else ""
    saw = some([f"{one.place} ({one.saw})" for one in cluster.searched if one.saw], 3)
    said = f" or --snapshot host://{cluster.members[0].name}/PATH; it has searched {search.WHERE}"
    return f"{said}, and saw {f'only {saw}' if saw else 'nothing'}"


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


def _planned(way: Way, writer: Writer, asked: Request, seen: Sequence[HostFacts], stem: str) -> Way:
    situation, cluster, out = writer.situation, writer.situation.cluster, writer.out
    # On the host itself, one command shall be enough: the plan is written, and `run` makes the preview's checks.
    at_once = not out and any(s.place.ssh.is_local for s in seen)
    if at_once:
        with contextlib.suppress(OSError, RunbookError):
            out = own_directory()
    starts = bool(out) and restoring.can_start_kubelets(situation)
    needed = restoring.preparation(situation, starts_kubelets=starts and restoring.may_start_kubelets(situation))
    first = tuple(map(by_hand, (*needed.by_hand, "then run triage again with -o, which writes the plan")))
    extracts = out and way.id is Cure.POINT and not cluster.lacks_object
    if needed.by_hand and not extracts:  # the plan's checks would refuse it
        return replace(way, steps=first)
    silent = [m for m in cluster.members if m.silent and m.started]
    gone, left_out = {m.node.host for m in restoring.gone(situation)}, restoring.left_out(situation)
    awaited = set() if left_out else {m.node.host for m in silent}
    apis = {m.node.host for m in cluster.clients}  # a restore must stop each of them
    pairs = zip(asked.hosts, seen, strict=True)
    kept = {word: s for word, s in pairs if not s.silent or s.place.host in awaited | apis}
    kept = {word: s for word, s in kept.items() if not (s.setup.unit and s.place.host in gone)}
    kept = {
        word: s
        for word, s in kept.items()
        if s.setup.member or s.place.host in apis or not (s.setup.api or s.place.host in gone)
    }
    file = free_name((out or Path()) / f"{stem or way.id}.yaml")
    init = replace(asked, verb="init", hosts=tuple(kept), snapshot=way.source, out=file, start_kubelet=starts)
    init = replace(init, after_a_restore=way.id is Cure.POINT and not cluster.serves_its_data)
    there = asked.for_plans.added_to(list(kept.values()))
    source = restoring.source_of(cluster, way)
    made = plan_from(init, there, replace(source, hints=(BY_TRIAGE, *source.hints)))

    def again(other: Path) -> str:
        return replace(init, out=other).typed().removesuffix(" --force")

    steps = (
        [by_hand(f"keep {names(silent)} powered off until reinstalled: the old etcd must never start again")]
        if left_out
        else []
    )
    if (left_out or gone) and not cluster.stacked:
        steps.append(by_hand("remove the members that the plan leaves out from --etcd-servers of each API server"))
    if awaited:
        steps.append(
            by_hand(f"bring {names(silent)} back if you can, and run triage again; the run below goes on without it")
        )
    checks = writer.checks
    if checks and needed != Work():  # the others would only find what is to be prepared
        checks = replace(checks, is_brief=True)
    is_refused = checks and checks.blockers(made.text, file, source.size)
    steps += [by_hand(note) for note in made.draft.notes("upload") if note in made.warnings]
    is_written = bool(out) and not is_refused and restoring.preparation(situation, starts_kubelets=starts) == Work()
    if is_written:
        write(file, made.text, False, again)
    if made.draft.workers or made.draft.notes("workers"):  # a note says that they are unknown
        steps += _shield_workers(situation)
    way = replace(way, plan=str(file) if is_written else "", steps=tuple(steps))
    if extracts:
        lost = to_undo(cluster.deletions)[-1].namespace
        hosts = file if is_written else file.with_name(f"{lost}-hosts.yaml")
        words = ("runbook", "snapshot", "extract", way.source, "--plan", str(hosts), "-n", lost, "-o", f"{lost}.yaml")
        way = replace(way, extract=shlex.join(words), before_extract="" if is_written else again(hosts))
    if needed.by_hand:
        return replace(way, plan="", steps=first)
    way = writer.with_run(
        way, needed.repairs, f"before-{stem or way.id}", "puts etcd.yaml right, and starts the kubelets"
    )
    if way.blocked_by:
        return replace(way, steps=(*way.steps, first[-1]))
    steps, name = list(way.steps), shlex.quote(str(file))
    if not is_written:
        steps.append(NextStep(again(file), "writes the plan"))
    if way.id is Cure.POINT and cluster.quorum and way.source.startswith("member://"):
        at_once |= situation.facts.largest_database >= early_copy.LARGE  # etcd could compact during a preview
    if not at_once:
        steps.append(NextStep(preview_command(made.draft, there, name), "shows what is lost; changes nothing"))
    asks = "checks the hosts, shows what is lost, and asks before it changes anything"
    steps.append(NextStep(run_command(made.draft, there, name), asks if at_once else ""))
    if not cluster.stacked:
        grow = by_hand("to grow the cluster again, write a repair plan with `add`")
        return replace(way, steps=(*steps, *[grow] * bool(left_out or gone)))
    if unfit := gone - {m.node.host for m in cluster.members if situation.process(m).was_reset}:
        steps.append(by_hand(f"{listed(sorted(unfit))} can only join again after {RESET}"))
    if left_out or gone:
        steps.append(by_hand("to add members again, run the repair plan that the restore names, or triage again"))
    return replace(way, steps=tuple(steps))


def _key_to_fetch(snapshot: Source, way: Way) -> NextStep | None:
    """Return the step for a source that this machine cannot decrypt."""
    if not (snapshot.recipients and way.source.startswith(snapshot.url)):
        return None
    if not (why := age_keys.missing_from_environment(snapshot.recipients)):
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
            if all(url_address(host) for host in _endpoints(facts)) and _endpoints(facts).isdisjoint(
                _old_and_new(moved)
            ):
                draft.workers = []
            way = replace(writer, draft=replace(draft, source=writer.draft.source)).with_plan(way)
    except (OSError, RunbookError) as error:  # the findings are worth showing without a plan
        return replace(way, steps=(by_hand(f"no plan could be written: {reason(error)}"),))
    return replace(way, steps=(*_before_move(facts, moved), *way.steps))


def _endpoints(facts: Facts) -> set[str]:
    """Return the hosts of the servers in the admins' kubeconfigs."""
    files = (host.certificates.of(ADMIN) for host in facts.hosts if host.certificates)
    return {at[0] for file in files if file and (at := host_and_port(file.server, 0)) and not is_own(at[0])} or {""}


def _old_and_new(moved: Sequence[MovedHost]) -> set[str]:
    """Return the old and the new addresses."""
    return {one.old for one in moved} | {one.new for one in moved}


def _before_move(facts: Facts, moved: Sequence[MovedHost]) -> Iterator[NextStep]:
    yield by_hand(
        f"make {listed(one.new for one in moved)} static, or reserve it in DHCP, so that it outlasts a reboot"
    )
    for one in (one for one in moved if one.others):
        yield by_hand(f"{one.name} also has {listed(one.others[:4])}; if that is the right one, correct the plan")
    direct = {"", *_old_and_new(moved), *(m.node.address for m in (facts.etcd.members if facts.etcd else ()))}
    if fronts := sorted(_endpoints(facts) - direct):
        yield by_hand(f"give the load balancer or the DNS name {listed(fronts)} the new addresses")
