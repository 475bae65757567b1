"""Refuse answers that make no plan, each with the evidence and the remedy; else return the draft.

A machine-id proves little: hosts cloned from one template often share it, and SSH host keys too. So member name, host
name, addresses, SSH host keys and boot id are all compared. One difference is enough for two machines.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import chain, combinations

from runbook.base.errors import HostLocked, NextStep, Refused, UsageError
from runbook.base.pasting import Prose
from runbook.base.text import listed
from runbook.checks import k3s_restore
from runbook.cluster import distributions, k3s_server
from runbook.cluster.etcd_config import FORCE
from runbook.discovery import api_hosts, failed_logins, settings
from runbook.discovery import draft as drafting
from runbook.discovery.draft import UNLISTED, Draft, StoredNodes, etcd_file, no_control_plane
from runbook.discovery.failed_logins import NEW_MACHINES
from runbook.discovery.output_file import NO_PLAN, NOTHING
from runbook.guidance.foreign_lock import LOCKED_MEANING
from runbook.hosts.commands import ssh_command
from runbook.model.command_lines import adopt_command
from runbook.model.host_lock import describe_lock_holder
from runbook.model.network_address import host_of, is_self_url
from runbook.model.plan import RunsAs
from runbook.model.services import STATIC_POD, SYSTEMD
from runbook.planfile.formats import check_plan_name
from runbook.planfile.locations import check_etcd_url
from runbook.survey.discovering import units
from runbook.survey.facts import HostFacts
from runbook.survey.facts.snapshot import Source
from runbook.survey.requests import NO_TOOL
from runbook.view.preview.quoting import grouped

SERVICES = {"etcd": "etcd as a service of the host", "k3s": "k3s", "rke2-server": "RKE2"}


def judge(
    seen: Sequence[HostFacts],
    source: Source,
    resolved: Mapping[str, Iterable[str]] | None = None,
    known: Mapping[str, bool] | None = None,
    stored: StoredNodes | None = None,
    upload: str = "",
    again: api_hosts.Again = lambda hosts: " --host ".join(("runbook init", *hosts)),
    *,
    restores: bool = True,
) -> Draft:
    """Return the draft of a plan. Raises Refused if none can be made, HostLocked if another run is the reason.

    ``resolved``: the addresses of silent hosts, by host name; ``known``: which names and addresses known_hosts has;
    ``upload``: the directory with tools for the hosts. Only a plan that ``restores`` needs the API servers' hosts.
    """
    made = Draft(source=source, upload=upload, restores=restores)
    stored = stored or StoredNodes()
    others = seen
    _locked([s for s in seen if s.setup.holder and _in_outage(s)], "that run has stopped the services there")
    if api_hosts.is_external(seen) or api_hosts.lacks_one(seen, stored):
        apis = api_hosts.among(seen)
        others = [s for s in seen if s not in apis]
        _require_usable_external_etcd(seen, others, again)
        api_hosts.refuse_half(seen, stored, again, restores=restores)
        if restores:
            others = api_hosts.add(made, seen, resolved or {}, stored)
    _refuse(others, again)
    given = [s for s in others if not s.silent and not s.setup.member]
    for s in seen:
        if s.setup.holder:
            made.warn(
                "top", f"another run has locked {s.name}: {describe_lock_holder(s.setup.holder)}; {LOCKED_MEANING}"
            )
        if s.setup.virtual_login:
            made.warn("nodes", s.setup.virtual_login)
    _supervisors(made, seen)
    mind_clones(made, seen)
    drafting.add_nodes(made, others, resolved or {})
    drafting.common(made, seen)
    api_hosts.name_other_members(made, seen)
    api_hosts.share_paths(made)
    drafting.add_workers(made, seen, given, known or {}, stored)
    settings.owner(made, seen)
    settings.bump(made, seen)
    settings.tools(made, seen)
    settings.certificate(made, seen)
    settings.verify(made, seen)
    _clusters(made, seen)
    _lists(made, seen)
    _name(made, seen)
    return made


def _require_usable_external_etcd(
    seen: Sequence[HostFacts], without_api: Sequence[HostFacts], again: api_hosts.Again
) -> None:
    without_services = [host for host in without_api if not (host.silent or host.setup.member)]
    if any(host.setup.holder for host in without_services):
        _nothing(without_services, ())
    _unusable_units([host for host in seen if not host.silent])
    if not any(host.setup.member for host in seen) and any(map(_others, without_services)):
        _refuse(without_api, again)


def _supervisors(made: Draft, seen: Sequence[HostFacts]) -> None:
    """Set the supervisors, and name any other etcd beside a member. Raises Refused if the hosts differ."""
    etcds = {s.name: s.setup.member.unit for s in seen if s.setup.member}
    apis = {s.name: s.setup.api.unit for s in seen if s.setup.api}
    unit = next(iter(etcds.values()))
    as_units = any(apis.values())
    if len(set(etcds.values())) > 1 or len(set(apis.values())) > 1 or (as_units and not unit):
        ways = [(name, f"etcd is {etcd_unit or 'a static pod'}") for name, etcd_unit in etcds.items()]
        ways += [(name, f"the API server is {api_unit or 'a static pod'}") for name, api_unit in apis.items()]
        raise Refused(
            "the hosts run their services in different ways: "
            + "; ".join(f"{listed(words)}: {way}" for words, way in grouped(ways)),
            reference="layout-mixed",
            true=NO_PLAN,
            means="all hosts must run etcd alike, and the API servers too; systemd may run these only if it runs etcd",
            next=(Prose("check that all hosts belong to one cluster, and that none has lost a manifest"),),
        )
    made.runs_as = RunsAs(SYSTEMD if unit else STATIC_POD, SYSTEMD if as_units else STATIC_POD, unit)
    for s in seen:
        if not s.setup.unit:
            continue
        for other in units.members(s.setup.units):
            if other.unit != unit:
                text = f"{other.unit} is another etcd, such as one for events; runbook leaves it alone"
                made.note("etcd", text, s.setup.name)


def _refuse(seen: Sequence[HostFacts], again: api_hosts.Again) -> None:
    heard = [s for s in seen if not s.silent]
    if not heard:
        raise failed_logins.refusal(seen, again(()))
    _unreadable(heard)
    _unusable_units(heard)
    headless = [s for s in heard if s.setup.api and not s.setup.member]
    if headless or not any(s.setup.member for s in heard):
        _k3s(seen)
        _nothing(heard, headless)
    _unreachable([s for s in heard if s.setup.member])
    names: dict[str, str] = {}
    for s in heard:
        if not s.setup.member:
            continue
        other = names.setdefault(s.setup.name, s.name)
        if other != s.name:
            raise Refused(
                f"{other} and {s.name} are two machines, but both {etcd_file(s)} files have --name={s.setup.name}",
                reference="member-name-twice",
                true=NO_PLAN,
                means="one machine may be a copy or a replacement of the other; only one of them can be this member",
                next=(
                    NextStep(
                        "runbook init --host HOST --host HOST",
                        f"all control planes, but only one of {other} and {s.name}",
                    ),
                ),
            )


def _unreadable(heard: Sequence[HostFacts]) -> None:
    """Refuse an etcd.yaml that does not clearly state what the plan needs."""
    unclear: list[tuple[HostFacts, str]] = []
    for s in heard:
        if s.setup.member:
            unclear += [(s, why) for why in s.setup.member.unclear]
        elif s.setup.not_etcd:
            unclear.append((s, s.setup.not_etcd))
    if unclear:
        first_host, _ = unclear[0]
        edit = _edit(first_host)
        name = etcd_file(first_host)
        raise Refused(
            f"{name} is ambiguous: " + "; ".join(f"{s.name}: {why}" for s, why in unclear),
            reference="etcd-manifest-unreadable",
            true=NO_PLAN,
            means=f"runbook reads a member's name, URLs and directories from its {name} and its configuration file",
            next=(NextStep(edit, "give each setting once, with a plain value, then run runbook init again"),),
        )


def _unusable_units(heard: Sequence[HostFacts]) -> None:
    """Refuse hosts on which a unit seems to run etcd, but not in a way that runbook can stop and read."""
    urls = [url for s in heard for url in (*s.setup.etcd_servers, *chain(*s.setup.initial_cluster.values()))]
    named = {host_of(url) for url in urls}
    without_member = [s for s in heard if not (s.setup.member or s.api_only)]
    suspects = [s for s in without_member if s.setup.api or not named or named & s.called]
    found = [(s, unit, why) for s in suspects for unit, why in units.obstacles(s.setup.units).items()]
    if found:
        first_host, first_unit, _ = found[0]
        raise Refused(
            "etcd's systemd service cannot be used: " + "; ".join(f"{s.name}: {why}" for s, _, why in found),
            reference="etcd-unit-unusable",
            true=NO_PLAN,
            means="runbook knows etcd as the process of a systemd service, and reads its settings from the unit files",
            next=(ssh_command(first_host.place, "systemctl", "cat", "--", first_unit),),
        )


def _edit(s: HostFacts) -> str:
    if s.setup.member and s.setup.member.unit:
        return ssh_command(s.node, "systemctl", "cat", s.setup.member.unit)
    return ssh_command(s.node, "vi", f"{s.setup.paths.manifests}/{etcd_file(s)}")


def _unreachable(members: Sequence[HostFacts]) -> None:
    """Refuse advertised addresses that lead every host to itself."""
    wrong: list[tuple[HostFacts, str]] = []
    for s in members:
        for flag in ("advertise-client-urls", "initial-advertise-peer-urls"):
            it = s.setup.member.settings.get(flag) if s.setup.member else None
            # A single member need not be reachable for others, but no plan can hold "every address" (0.0.0.0).
            if len(members) == 1 and flag == "advertise-client-urls":
                continue
            bad = is_self_url if len(members) > 1 else check_etcd_url
            if it and s.setup.member and any(bad(url) for url in s.setup.member.urls(flag)):
                wrong.append((s, f"{it.by} is {it.value}"))
    if wrong:
        first_host, _ = wrong[0]
        edit = _edit(first_host)
        raise Refused(
            "members advertise addresses that other hosts cannot reach: "
            + "; ".join(f"{s.name}: {why}" for s, why in wrong),
            reference="member-address-unreachable",
            true=NO_PLAN,
            means="after a restore, the members must reach each other at these addresses",
            next=(NextStep(edit, "on each of these hosts, set the host's own address; then run runbook init again"),),
        )


def _k3s(seen: Sequence[HostFacts]) -> None:
    """Refuse the servers of k3s or RKE2, with the vendor's order for a restore."""
    servers = [(s.node, it) for s in seen if (it := k3s_server.parsed(s.setup.rancher))]
    if not servers or any(s.setup.member or s.setup.api or s.setup.holder for s in seen):
        return
    order = k3s_restore.order(servers, [s.name for s in seen if s.silent])
    names = listed(dict.fromkeys(k3s_server.NAMES[server.kind] for _, server in servers))
    verify = NextStep("runbook snapshot verify FILE --token-file TOKEN", "only if you must restore: see above")
    raise Refused(
        f"this is {names}, not a kubeadm control plane: "
        f"runbook does not restore {listed(node.name for node, _ in servers)}",
        reference="distribution-unsupported",
        true=NO_PLAN,
        means=order.warning,
        next=(verify if order.tasks else Prose("use that distribution's own restore procedure"),),
        by_hand=order.lines(),
    )


def _in_outage(s: HostFacts) -> bool:
    """Return True if a unit is held, or if the host of a unit is a control plane without its API server."""
    parked = bool(s.setup.unit and s.setup.kubeconfig) and not s.setup.api
    return parked or any(one.is_held for one in s.setup.units.values())


def _locked(held: Sequence[HostFacts], why: str) -> None:
    """Raise HostLocked if there are such hosts."""
    if held:
        who = "; ".join(
            f"another run has locked {s.name}: {describe_lock_holder(s.setup.holder)}" for s in held if s.setup.holder
        )
        one = next((s for s in held if s.setup.holder and s.setup.holder.run), held[0])
        run, workspace = (one.setup.holder.run, one.setup.holder.workspace) if one.setup.holder else ("", "")
        adopt = adopt_command(one.node, run, workspace)
        next_ = (f"runbook status {run}".strip(), NextStep(adopt, "only if the machine that started that run is lost"))
        raise HostLocked(
            f"{who}; {why}",
            reference="host-locked",
            true=NO_PLAN,
            means=LOCKED_MEANING,
            next=next_,
        )


def _nothing(heard: Sequence[HostFacts], headless: Sequence[HostFacts]) -> None:
    """Refuse control planes without an etcd.yaml, and report what they have instead."""
    _locked(
        [s for s in heard if s.setup.holder and not s.setup.member],
        "no etcd.yaml was found there, and that run may have moved it",
    )
    kinds = dict.fromkeys(kind for s in heard for kind in _others(s))
    instead = [f"{s.name}: {_instead(s)}" for s in (headless or heard)]
    if kinds and not headless:
        names = listed(kinds)
        managed = next((other for other in distributions.OTHERS if other.provider and other.name in kinds), None)
        means = f"{managed.provider} runs the control plane of {managed.name}, including etcd" if managed else ""
        raise Refused(
            f"this is {names}, not a kubeadm control plane: {'; '.join(instead)}",
            reference="distribution-unsupported",
            true=NO_PLAN,
            means=means or "runbook restores only etcd that is a static pod of kubeadm, or a systemd service",
            next=(NextStep(Prose("follow that distribution's own recovery manual"), distributions.LAST_RESORT),),
        )
    raise Refused(
        f"no etcd.yaml: {'; '.join(instead)}",
        reference="no-etcd-manifest",
        true=NO_PLAN,
        means=f"runbook reads a member's settings from etcd.yaml; if no disk has etcd's data, {NEW_MACHINES}",
        next=(Prose("move the manifests back to the kubelet's directory, or name the control planes with --host"),),
    )


def _others(s: HostFacts) -> list[str]:
    signs = [other.name for other in distributions.recognised(s.setup.signs)]
    services = [kind for name, kind in SERVICES.items() if name in s.setup.active]
    return list(dict.fromkeys([*signs, *services]))


def _instead(s: HostFacts) -> str:
    """Describe a host that has no usable etcd.yaml."""
    if s.setup.unusable:
        return s.setup.unusable
    if s.setup.api:
        kinds = listed(_others(s))
        return f"{s.setup.paths.manifests} has kube-apiserver.yaml, but no etcd.yaml{kinds and f'; signs of {kinds}'}"
    signs = listed(s.setup.signs)
    return f"{no_control_plane(s)}{f'; found {signs}' if signs else ''}; is this host a worker?"


def _clusters(made: Draft, seen: Sequence[HostFacts]) -> None:
    """Warn of members that are in different clusters: after a partial restore, or a member that started a new one."""
    by_id = grouped((s.setup.name, f"{e.cluster_id:x}") for s in seen for e in s.statuses)
    if len(by_id) > 1:
        groups = "; ".join(f"{listed(names)} in {cluster}" for names, cluster in by_id)
        made.warn("nodes", f"the members are in different clusters: {groups}; find out why before you continue")


def _lists(made: Draft, seen: Sequence[HostFacts]) -> None:
    """Add notes on unanswered questions, and on URLs that differ between the cluster and etcd.yaml."""
    member_hosts = [host for host in seen if host.setup.member]
    member_addresses = {name for host in member_hosts for name in host.called}
    if made.runs_as.etcd_unit:
        member_addresses |= {*made.missing, *(host_of(url) for node in made.nodes for url in node.client_urls)}
    for host in member_hosts:
        _warn_of_dangerous_settings(made, host)
    if not any(host.roster.members for host in member_hosts):
        _comment_on_missing_member_list(made, member_hosts)
    listed_urls = {member.name: set(member.peer_urls) for host in member_hosts for member in host.roster.members}
    for host in member_hosts:
        if host.foreign:
            _comment_on_etcd_servers(made, host, member_addresses)
        if listed_urls:
            _compare_with_member_list(made, host, listed_urls)


def _warn_of_dangerous_settings(made: Draft, host: HostFacts) -> None:
    member = host.setup.member
    if not member:
        return
    file = listed(member.place_of(FORCE).files) if member.unit and member.forces_new_cluster else etcd_file(host)
    for danger in member.dangers:
        made.warn(f"node {host.setup.name}", f"{file}: {danger}; `run` refuses that", host.setup.name)


def _comment_on_missing_member_list(made: Draft, member_hosts: Sequence[HostFacts]) -> None:
    reasons = grouped(
        (host.setup.name, host.roster.said or (host.member and host.member.said) or "not asked")
        for host in member_hosts
    )
    why = "; ".join(f"{listed(names)}: {reason}" for names, reason in reasons)
    lacks_etcdctl = any(host.member and host.member.said == NO_TOOL for host in member_hosts)
    comment = made.warn if lacks_etcdctl else made.note
    comment("nodes", f"no etcd could list the cluster's members ({why}): check that this plan has all of them")


def _comment_on_etcd_servers(made: Draft, host: HostFacts, member_addresses: set[str]) -> None:
    name = host.setup.name
    text = f"kube-apiserver has --etcd-servers={','.join(host.setup.etcd_servers)}, not only the host's own member"
    if not all(host_of(url) in member_addresses for url in host.foreign):
        text += "; `runbook run` accepts only this cluster's members, or their load balancer"
        made.warn(f"node {name}", text, name)
    elif not host.setup.unit:
        made.note(f"node {name}", text, name)


def _compare_with_member_list(made: Draft, host: HostFacts, listed_urls: Mapping[str, set[str]]) -> None:
    name = host.setup.name
    peer_urls = set(host.setup.peer_urls)
    if name not in listed_urls:
        if not any(peer_urls & urls for urls in listed_urls.values()):
            made.warn(f"node {name}", UNLISTED, name)
    elif listed_urls[name] != peer_urls:
        in_cluster = listed(sorted(listed_urls[name]))
        text = f"peer URLs: the cluster has {in_cluster}, but {etcd_file(host)} has {listed(host.setup.peer_urls)}"
        made.warn(f"node {name}", text, name)


def _name(made: Draft, seen: Sequence[HostFacts]) -> None:
    """Use the cluster's name for the plan, if it is valid as a run's name."""
    names = [(s.kubeadm.get("clusterName", ""), "kubeadm's clusterName") for s in seen]
    names += [(s.setup.cluster_name, f"the cluster's name in {s.setup.paths.kubeconfig}") for s in seen]
    for given, where in names:
        name = given.replace(".", "-")  # Kubespray's default is cluster.local
        if name and not check_plan_name(name):
            made.name = name
            made.note("name", f"from {where}; the run, its directories and its token are named after it")
            return
    made.note("name", "a default, because the cluster's name is unknown or not a DNS label")


def one_machine(a: HostFacts, b: HostFacts) -> bool:
    """Whether both hosts answered, and no answer distinguishes them."""
    if a.silent or b.silent or (a.setup.name, a.hostname) != (b.setup.name, b.hostname):
        return False
    if a.setup.boot and b.setup.boot and a.setup.boot != b.setup.boot:
        return False
    pairs = (({*a.addresses}, {*b.addresses}), (a.setup.host_keys, b.setup.host_keys))
    known = [(own, other) for own, other in pairs if own and other]
    if any(not own & other for own, other in known):
        return False
    return bool(known) or bool(a.setup.boot and b.setup.boot)


def refuse_twins(seen: Sequence[HostFacts], words: Mapping[str, str], again: Callable[[Sequence[str]], str]) -> None:
    """Raises UsageError if two hosts on the command line are one machine: a plan never omits a host silently.

    ``words``: the argument typed for each host, by the host's name; ``again`` returns the same command with other
    hosts.
    """
    for a, b in combinations(seen, 2):
        if one_machine(a, b):
            why = f"the host name is {a.hostname} on both, and no boot ID, address or SSH host key tells them apart"
            raise twice(words[a.name], words[b.name], why, list(words.values()), again)


def twice(first: str, second: str, why: str, words: Sequence[str], again: Callable[[Sequence[str]], str]) -> UsageError:
    """Return the error for two arguments that mean one machine; the next command has only the first of them."""
    rest = list(words)
    rest.reverse()
    rest.remove(second)
    rest.reverse()
    return UsageError(
        f"--host {first} and --host {second} are the same machine: {why}",
        reference="host-given-twice",
        true=NOTHING,
        means="name each host once; if you meant another host, correct its --host",
        next=(again(rest),),
    )


def mind_clones(draft: Draft, seen: Sequence[HostFacts]) -> None:
    """Warn of machines that share an identifier that should be unique."""
    heard = [s for s in seen if not s.silent]
    for ids in _shared((s.name, [s.setup.machine_id]) for s in heard):
        text = "these hosts have the same /etc/machine-id; kubeadm requires unique ones"
        draft.warn("nodes", f"{listed(ids)}: {text}")
    for ids in _shared((s.name, s.setup.host_keys) for s in heard):
        text = (
            "these hosts have the same SSH host key, so each can impersonate the other; create new keys (ssh-keygen -A)"
        )
        draft.warn("nodes", f"{listed(ids)}: {text}")


def _shared(by_host: Iterable[tuple[str, Iterable[str]]]) -> list[tuple[str, ...]]:
    """Return the groups of hosts that have a value in common, each group once."""
    groups = grouped((word, value) for word, values in by_host for value in values if value)
    return list(dict.fromkeys(tuple(words) for words, _ in groups if len(words) > 1))
