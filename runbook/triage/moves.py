"""The plan and the commands of the way ``readdress``: a repair, or else a restore."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.errors import NextStep, RunbookError
from runbook.base.text import listed
from runbook.discovery.init import Request, plan_from
from runbook.model.network_address import host_and_port, is_own, url_address
from runbook.survey.facts import Facts, HostFacts
from runbook.survey.facts.certificates import ADMIN
from runbook.survey.facts.snapshot import Source
from runbook.survey.moved_hosts import MovedHost, moved_hosts
from runbook.triage import restores
from runbook.triage.repair_plans import Writer, own_directory, reason
from runbook.triage.way import Way, by_hand
from runbook.triage.ways.readdress import once_moved


def with_plan(way: Way, writer: Writer, asked: Request, seen: Sequence[HostFacts]) -> Way:
    """Add the steps, and write the plan. No `runbook init` could write it, so it is written without ``-o`` too."""
    facts = writer.situation.facts
    moved = tuple(moved_hosts(facts))
    asked = replace(asked, moved=moved)
    try:
        if way.source:
            writer = replace(writer, situation=once_moved(writer.situation), out=writer.out or own_directory())
            way = restores.with_plan(way, writer, asked, seen)
        else:
            with_etcd = asked.for_plans.added_to([s for s in seen if s.setup.member or s.silent])
            draft = plan_from(replace(asked, verb="init", plans=None), with_etcd, Source()).draft
            # Workers that use a load balancer's address need no change, and so no login.
            if all(url_address(host) for host in _endpoints(facts)) and _endpoints(facts).isdisjoint(_own(moved)):
                draft.workers = []
            way = replace(writer, draft=replace(draft, source=writer.draft.source)).with_plan(way)
    except (OSError, RunbookError) as error:  # the findings are worth showing without a plan
        return replace(way, steps=(by_hand(f"no plan could be written: {reason(error)}"),))
    return replace(way, steps=(*_first(facts, moved), *way.steps))


def _endpoints(facts: Facts) -> set[str]:
    """Return the hosts of the servers in the admins' kubeconfigs."""
    files = (host.certificates.of(ADMIN) for host in facts.hosts if host.certificates)
    return {at[0] for file in files if file and (at := host_and_port(file.server, 0)) and not is_own(at[0])} or {""}


def _own(moved: Sequence[MovedHost]) -> set[str]:
    """Return the old and the new addresses."""
    return {one.old for one in moved} | {one.new for one in moved}


def _first(facts: Facts, moved: Sequence[MovedHost]) -> Iterator[NextStep]:
    yield by_hand(
        f"make {listed(one.new for one in moved)} static, or reserve it in DHCP, so that it outlasts a reboot"
    )
    for one in (one for one in moved if one.others):
        yield by_hand(f"{one.name} also has {listed(one.others[:4])}; if that is the right one, correct the plan")
    direct = {"", *_own(moved), *(m.node.address for m in (facts.etcd.members if facts.etcd else ()))}
    if fronts := sorted(_endpoints(facts) - direct):
        yield by_hand(f"give the load balancer or the DNS name {listed(fronts)} the new addresses")
