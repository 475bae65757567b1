"""Check for API servers that use an external etcd, and that the plan does not name.

The run cannot stop them. They would write to the restored members before the data is verified. Each API server keeps a
key with its address in etcd, under a lease of 15 seconds.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence

from runbook.base.text import listed
from runbook.checks.facts.cluster import STATUS
from runbook.checks.facts.host import CONFIG
from runbook.checks.preflight import snapshot_content
from runbook.checks.preflight.node_names import api_places, is_at
from runbook.checks.surveyed import Surveyed
from runbook.cluster import api_leases
from runbook.etcd_files.format.content import Content
from runbook.hosts.commands import ask, is_api_host, is_member
from runbook.model.check import Answers, heard
from runbook.model.finding import Finding
from runbook.model.network_address import host_key
from runbook.model.plan import Plan
from runbook.model.services import API_SERVER
from runbook.model.step import Command, Result, RunInputs, Target

ADD = "add its host to spec.controlPlane.hosts"
STOP = "move its kube-apiserver.yaml out of the manifests directory until this rollback has ended"


class ApiServersListed(Surveyed, id="ApiServersListed"):
    """Every API server that uses an external etcd is in the plan."""

    advice = "Add the host to `spec.controlPlane.hosts`, or make sure that its API server never starts again."
    skip_on_catch_up = True
    slow, fetches = True, True
    collectors = (CONFIG, STATUS)

    def applies(self, plan: Plan) -> bool:
        """With stacked etcd, the checks of the members find such a host."""
        return not plan.is_stacked

    def asks(self, n: Target) -> Sequence[Command]:
        """The addresses in each member's data, and those of a host whose unit may advertise none."""
        own = [ask("ip", "-o", "addr")] if is_api_host(n) and n.plan.runs_as.unit_of(API_SERVER) else []
        return [api_leases.question(n), *own] if is_member(n) else own

    def look(self, plan: Plan, bound: RunInputs) -> Sequence[Result]:
        """The snapshot's content, read once for all checks. A rollback does not need the file."""
        return () if bound.back.number else snapshot_content.look(plan, bound)

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Leases end only under a leader. Without one, and in the snapshot, an address may be history."""
        apis = [config.api for node, config in CONFIG.of(answers).items() if node.is_api_host]
        own = api_places(plan, apis)
        if plan.runs_as.unit_of(API_SERVER):
            shown = (results[-1].out for _, results in heard(answers, plan.api_hosts))
            own |= {host_key(address) for text in shown for address in re.findall(r" inet6? ([^ /]+)", text)}

        def strangers(addresses: Iterable[str]) -> list[str]:
            return [one for one in dict.fromkeys(addresses) if host_key(one) not in own]

        known = [address for seen in answers[""][:1] for address in _in_snapshot(seen)]
        running: list[str] = []
        for node, (keys, *_) in heard(answers, plan.members):
            serves = keys.ok and STATUS.of(answers)[node].has_leader
            (running if serves else known).extend(api_leases.addresses(keys.out.split()))
        add = STOP if bound.back.number else ADD
        if add == ADD and not plan.api_only:
            add = "list the hosts of all API servers in spec.controlPlane.hosts"
        elif add == STOP and plan.runs_as.unit_of(API_SERVER):
            add = "keep its unit stopped until this rollback has ended"
        if awake := [n.name for n in plan.api_hosts if n.name in bound.absent and is_at(n, running)]:
            saw = f"the run would leave out {listed(awake)}, but the API server there uses the other members"
            yield self.blocks("", saw, "make that host reachable, or power it off and check again after 15 s")
        elif found := strangers(running):
            do = f"{add}; if no API server runs there, delete the key {api_leases.PREFIX}{found[0]} in etcd"
            yield self.blocks("", f"an API server at {listed(found)} uses this etcd, but is not in the plan", do)
        elif found := strangers(known):
            saw = f"an API server at {listed(found)} has used this etcd, and is not in the plan"
            yield self.warns("", saw, f"{add}, or make sure that it does not run, and never starts again")
        elif running:
            yield self.ok("", "all API servers that use this etcd are in the plan")
        else:
            saw = "no etcd that serves names an API server, so runbook cannot tell whether the plan has all of them"
            yield self.warns("", saw, "compare the plan's API hosts with the backends of your load balancer")


def _in_snapshot(seen: Result) -> list[str]:
    return api_leases.addresses(Content.from_json(seen.out).kept if seen.ok else ())
