"""Reach each host at an address of its own, also if the command line names the cluster's virtual IP."""

import contextlib
from collections.abc import Callable, Sequence
from dataclasses import replace

from runbook.control_plane.facts import virtual_ips
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.machine import MachineFacts
from runbook.hosts import host_key_prompt
from runbook.plan.step import Target
from runbook.plan.transport import READ_ONLY_CLAIM, Claim, Hosts
from runbook.triage.plan_writing import surveying
from runbook.triage.plan_writing.draft import Draft
from runbook.triage.plan_writing.validation import is_same_machine

Connect = Callable[[Sequence[Target], Claim], Hosts]


def prefer_own_address(host: HostFacts, connections: Hosts, connect: Connect) -> HostFacts:
    """Return the host with its own address instead of a virtual one, if a login there finds the same machine."""
    config = host.setup.config
    machine = host.machine or MachineFacts()
    resolved = ""
    if question := virtual_ips.question(host.node, config, machine):
        resolved = connections.ask({host.name: [question]})[host.name][0].out
    login = virtual_ips.find_virtual_login(host.node, config, machine, resolved)
    if not login:
        return host
    if not login.own_address:
        return replace(host, setup=replace(host.setup, virtual_login=f"{login}, and the host shows no other address"))
    moved = replace(host, place=replace(host.node, host=login.own_address))
    with (
        contextlib.closing(connect([surveying.target_of(moved)], READ_ONLY_CLAIM)) as direct,
        host_key_prompt.allow_prompts(),
    ):
        (answer,) = surveying.survey(direct, [moved.node])
    note = f"{login}, so a run needs the host's own address, {login.own_address}"
    if is_same_machine(host, answer):
        note = f"{login}, so runbook uses the host's own address, {login.own_address}"
        return replace(moved, setup=replace(host.setup, virtual_login=note))
    if not answer.why_silent:
        return replace(host, setup=replace(host.setup, virtual_login=f"{note}; from here, that is another machine"))
    note += f"; the login there fails: {answer.why_silent}"
    return replace(host, setup=replace(host.setup, virtual_login=note, own_address=login.own_address))


def write_into(draft: Draft, hosts: Sequence[HostFacts]) -> None:
    """Give a restore the own addresses at which no login works yet, too. Its dry run says how to mend the login."""
    addresses = {host.place.host: host.setup.own_address for host in hosts if host.setup.own_address}
    for nodes in (draft.nodes, draft.api_hosts):
        nodes[:] = [replace(node, host=addresses.get(node.host, node.host)) for node in nodes]
