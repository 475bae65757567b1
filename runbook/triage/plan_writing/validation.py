"""Refuse answers that make no plan, each with the evidence and the remedy; else return the draft.

A machine-id proves little: hosts cloned from one template often share it, and SSH host keys too. So member name, host
name, addresses, SSH host keys and boot id are all compared. One difference is enough for two machines.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import chain, combinations

from runbook.base.errors import HostLocked, NextStep, Refused, UsageError
from runbook.base.pasting import Prose
from runbook.base.text import listed
from runbook.control_plane.facts.discovering import units
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.control_plane.facts.requests import NO_TOOL
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs import distributions, k3s_server
from runbook.hosts.programs.etcd_config import FORCE_NEW_CLUSTER
from runbook.operate.advice.foreign_lock import LOCKED_MEANING
from runbook.operate.view.preview.quoting import group_by_line
from runbook.plan.command_lines import adopt_command
from runbook.plan.file.locations import check_etcd_url
from runbook.plan.file.value_formats import check_plan_name
from runbook.plan.host_lock import describe_lock_holder
from runbook.plan.network_address import host_of, is_self_url
from runbook.plan.plan import RunsAs
from runbook.plan.services import STATIC_POD, SYSTEMD
from runbook.restore.checks import k3s_restore
from runbook.triage.plan_writing import api_hosts, failed_logins, settings
from runbook.triage.plan_writing import draft as drafting
from runbook.triage.plan_writing.draft import (
    UNLISTED_WARNING,
    Draft,
    StoredNodes,
    describe_missing_manifests,
    describe_slow_search,
    etcd_file,
)
from runbook.triage.plan_writing.output_file import NO_PLAN, NOTHING_DONE
from runbook.triage.plan_writing.repeating import repeat_with_hosts

OTHER_SERVICES = {"etcd": "etcd as a service of the host", "k3s": "k3s", "rke2-server": "RKE2"}


def make_draft(
    hosts: Sequence[HostFacts],
    source: SnapshotCandidate,
    resolved: Mapping[str, Iterable[str]] | None = None,
    has_host_key: Mapping[str, bool] | None = None,
    stored: StoredNodes | None = None,
    upload: str = "",
    *,
    restores: bool = True,
) -> Draft:
    """Return the draft of a plan. Raises Refused if none can be made, HostLocked if another run is the reason.

    ``resolved``: the addresses of silent hosts, by host name; ``has_host_key``: which names and addresses known_hosts
    has; ``upload``: the directory with tools for the hosts. Only a plan that ``restores`` needs the API servers' hosts.
    """
    draft = Draft(source=source, upload=upload, restores=restores)
    stored = stored or StoredNodes()
    others = hosts
    _require_no_locks(
        [host for host in hosts if host.setup.lock_holder and _is_in_outage(host)],
        "that run has stopped the services there",
    )
    if api_hosts.has_external_etcd(hosts) or api_hosts.has_member_outside_control_plane(hosts, stored):
        apis = api_hosts.find_api_hosts(hosts)
        others = [host for host in hosts if host not in apis]
        _require_usable_external_etcd(hosts, others)
        api_hosts.require_etcd_and_api_hosts(hosts, stored, restores=restores)
        if restores:
            others = api_hosts.add_api_hosts(draft, hosts, resolved or {}, stored)
    _require_usable_members(others)
    typed_workers = [host for host in others if not host.why_silent and not host.setup.member]
    for host in hosts:
        if host.setup.lock_holder:
            draft.warn(
                "top",
                f"another run has locked {host.name}: {describe_lock_holder(host.setup.lock_holder)}; {LOCKED_MEANING}",
            )
        if host.setup.virtual_login:
            draft.warn("nodes", host.setup.virtual_login)
    _choose_supervisors(draft, hosts)
    warn_of_clones(draft, hosts)
    drafting.add_nodes(draft, others, resolved or {})
    drafting.share_common_settings(draft, hosts)
    api_hosts.warn_of_other_members(draft, hosts)
    api_hosts.share_paths(draft)
    drafting.add_workers(draft, hosts, typed_workers, has_host_key or {}, stored)
    settings.choose_owner(draft, hosts)
    settings.choose_bump(draft, hosts)
    settings.choose_tools(draft, hosts)
    settings.warn_of_client_certificate(draft, hosts)
    settings.choose_objects_to_verify(draft, hosts)
    _warn_of_different_clusters(draft, hosts)
    _comment_on_members(draft, hosts)
    _choose_name(draft, hosts)
    return draft


def _require_usable_external_etcd(hosts: Sequence[HostFacts], without_api: Sequence[HostFacts]) -> None:
    without_services = [host for host in without_api if not (host.why_silent or host.setup.member)]
    if any(host.setup.lock_holder for host in without_services):
        _raise_for_missing_etcd(without_services, ())
    _require_usable_units([host for host in hosts if not host.why_silent])
    if not any(host.setup.member for host in hosts) and any(map(_find_other_distributions, without_services)):
        _require_usable_members(without_api)


def _choose_supervisors(draft: Draft, hosts: Sequence[HostFacts]) -> None:
    """Set the supervisors, and name any other etcd beside a member. Raises Refused if the hosts differ."""
    etcd_units = {host.name: host.setup.member.unit for host in hosts if host.setup.member}
    api_units = {host.name: host.setup.api.unit for host in hosts if host.setup.api}
    unit = next(iter(etcd_units.values()))
    is_api_unit = any(api_units.values())
    if len(set(etcd_units.values())) > 1 or len(set(api_units.values())) > 1 or (is_api_unit and not unit):
        ways = [(name, f"etcd is {etcd_unit or 'a static pod'}") for name, etcd_unit in etcd_units.items()]
        ways += [(name, f"the API server is {api_unit or 'a static pod'}") for name, api_unit in api_units.items()]
        raise Refused(
            "the hosts run their services in different ways: "
            + "; ".join(f"{listed(words)}: {way}" for words, way in group_by_line(ways)),
            reference="layout-mixed",
            facts=NO_PLAN,
            meaning=(
                "all hosts must run etcd in the same way, and the API servers too; the API servers may be systemd "
                "services only if etcd is one"
            ),
            next=(Prose("check that all hosts belong to one cluster, and that none has lost a manifest"),),
        )
    draft.runs_as = RunsAs(SYSTEMD if unit else STATIC_POD, SYSTEMD if is_api_unit else STATIC_POD, unit)
    for host in hosts:
        if not host.setup.unit:
            continue
        for other in units.find_members(host.setup.units):
            if other.unit != unit:
                text = f"{other.unit} is another etcd, such as one for events; runbook leaves it alone"
                draft.note("etcd", text, host.setup.name)


def _require_usable_members(hosts: Sequence[HostFacts]) -> None:
    answering = [host for host in hosts if not host.why_silent]
    if not answering:
        raise failed_logins.no_host_read_error(hosts)
    _require_clear_settings(answering)
    _require_usable_units(answering)
    without_member = [host for host in answering if host.setup.api and not host.setup.member]
    if without_member or not any(host.setup.member for host in answering):
        _require_no_k3s(hosts)
        _raise_for_missing_etcd(answering, without_member)
    _require_reachable_addresses([host for host in answering if host.setup.member])
    host_by_member: dict[str, HostFacts] = {}
    for host in answering:
        if not host.setup.member:
            continue
        first = host_by_member.setdefault(host.setup.name, host)
        if (other := first.name) != host.name:
            places = dict.fromkeys(_locate_setting(each, "name") for each in (first, host))
            raise Refused(
                f"{other} and {host.name} are two machines, "
                f"but both have the member name {host.setup.name} ({listed(places)})",
                reference="member-name-twice",
                facts=NO_PLAN,
                meaning="one machine may be a copy or a replacement of the other; only one of them can be this member",
                next=(
                    NextStep(
                        "runbook init --host HOST --host HOST",
                        f"all control planes, but only one of {other} and {host.name}",
                    ),
                ),
            )


def _locate_setting(host: HostFacts, name: str) -> str:
    """Say how a member's setting is spelled, and in which of the host's files."""
    return str(host.setup.member.locate_setting(name)) if host.setup.member else name


def _require_clear_settings(answering: Sequence[HostFacts]) -> None:
    """Refuse an etcd.yaml that does not clearly state what the plan needs."""
    unclear: list[tuple[HostFacts, str]] = []
    for host in answering:
        if host.setup.member:
            unclear += [(host, why) for why in host.setup.member.unclear]
        elif host.setup.not_etcd:
            unclear.append((host, host.setup.not_etcd))
    if unclear:
        first_host, _ = unclear[0]
        edit = _command_to_open_settings(first_host)
        name = etcd_file(first_host)
        raise Refused(
            f"{name} is ambiguous: " + "; ".join(f"{host.name}: {why}" for host, why in unclear),
            reference="etcd-manifest-unreadable",
            facts=NO_PLAN,
            meaning=f"runbook reads a member's name, URLs and directories from its {name} and its configuration file",
            next=(NextStep(edit, "give each setting once, with a plain value, then run runbook init again"),),
        )


def _require_usable_units(answering: Sequence[HostFacts]) -> None:
    """Refuse hosts on which a unit seems to run etcd, but not in a way that runbook can stop and read."""
    urls = [
        url for host in answering for url in (*host.setup.etcd_servers, *chain(*host.setup.initial_cluster.values()))
    ]
    named = {host_of(url) for url in urls}
    without_member = [host for host in answering if not (host.setup.member or host.is_api_only)]
    suspects = [host for host in without_member if host.setup.api or not named or named & host.known_names]
    obstacles = [(host, unit, why) for host in suspects for unit, why in units.find_obstacles(host.setup.units).items()]
    if obstacles:
        first_host, first_unit, _ = obstacles[0]
        raise Refused(
            "etcd's systemd service cannot be used: " + "; ".join(f"{host.name}: {why}" for host, _, why in obstacles),
            reference="etcd-unit-unusable",
            facts=NO_PLAN,
            meaning=(
                "runbook knows etcd as the process of a systemd service, and reads its settings from the unit files"
            ),
            next=(ssh_command(first_host.place, "systemctl", "cat", "--", first_unit),),
        )


def _command_to_open_settings(host: HostFacts) -> str:
    if host.setup.member and host.setup.member.unit:
        return ssh_command(host.node, "systemctl", "cat", host.setup.member.unit)
    return ssh_command(host.node, "vi", f"{host.setup.paths.manifests}/{etcd_file(host)}")


def _require_reachable_addresses(members: Sequence[HostFacts]) -> None:
    """Refuse advertised addresses that lead every host to itself."""
    wrong: list[tuple[HostFacts, str]] = []
    for host in members:
        for flag in ("advertise-client-urls", "initial-advertise-peer-urls"):
            setting = host.setup.member.settings.get(flag) if host.setup.member else None
            # A single member need not be reachable for others, but no plan can hold "every address" (0.0.0.0).
            if len(members) == 1 and flag == "advertise-client-urls":
                continue
            is_unusable = is_self_url if len(members) > 1 else check_etcd_url
            if setting and host.setup.member and any(is_unusable(url) for url in host.setup.member.urls(flag)):
                wrong.append((host, f"{_locate_setting(host, flag)} is {setting.value}"))
    if wrong:
        first_host, _ = wrong[0]
        edit = _command_to_open_settings(first_host)
        raise Refused(
            "members advertise addresses that other hosts cannot reach: "
            + "; ".join(f"{host.name}: {why}" for host, why in wrong),
            reference="member-address-unreachable",
            facts=NO_PLAN,
            meaning="after a restore, the members must reach each other at these addresses",
            next=(NextStep(edit, "on each of these hosts, set the host's own address; then run runbook init again"),),
        )


def _require_no_k3s(hosts: Sequence[HostFacts]) -> None:
    """Refuse the servers of k3s or RKE2, with the vendor's order for a restore."""
    servers = [
        (host.node, server) for host in hosts if (server := k3s_server.parse_server(host.setup.rancher_settings))
    ]
    if not servers or any(host.setup.member or host.setup.api or host.setup.lock_holder for host in hosts):
        return
    order = k3s_restore.build_restore_order(servers, [host.name for host in hosts if host.why_silent])
    names = listed(dict.fromkeys(k3s_server.NAMES[server.kind] for _, server in servers))
    verify = NextStep("runbook snapshot verify FILE --token-file TOKEN", "only if you must restore: see above")
    raise Refused(
        f"this is {names}, not a kubeadm control plane: "
        f"runbook does not restore {listed(node.name for node, _ in servers)}",
        reference="distribution-unsupported",
        facts=NO_PLAN,
        meaning=order.warning,
        next=(verify if order.tasks else Prose("use that distribution's own restore procedure"),),
        by_hand=order.as_script(),
    )


def _is_in_outage(host: HostFacts) -> bool:
    """Return True if a unit is held, or if the host of a unit is a control plane without its API server."""
    parked = bool(host.setup.unit and host.setup.kubeconfig) and not host.setup.api
    return parked or any(unit.is_held for unit in host.setup.units.values())


def _require_no_locks(locked_hosts: Sequence[HostFacts], why: str) -> None:
    """Raise HostLocked if there are such hosts."""
    if locked_hosts:
        holders = "; ".join(
            f"another run has locked {host.name}: {describe_lock_holder(host.setup.lock_holder)}"
            for host in locked_hosts
            if host.setup.lock_holder
        )
        first_host = next(
            (host for host in locked_hosts if host.setup.lock_holder and host.setup.lock_holder.run), locked_hosts[0]
        )
        run, workspace = (
            (first_host.setup.lock_holder.run, first_host.setup.lock_holder.workspace)
            if first_host.setup.lock_holder
            else ("", "")
        )
        adopt = adopt_command(first_host.node, run, workspace)
        steps = (f"runbook status {run}".strip(), NextStep(adopt, "only if the machine that started that run is lost"))
        raise HostLocked(
            f"{holders}; {why}",
            reference="host-locked",
            facts=NO_PLAN,
            meaning=LOCKED_MEANING,
            next=steps,
        )


def _raise_for_missing_etcd(answering: Sequence[HostFacts], without_member: Sequence[HostFacts]) -> None:
    """Refuse control planes without an etcd.yaml, and report what they have instead."""
    _require_no_locks(
        [host for host in answering if host.setup.lock_holder and not host.setup.member],
        "no etcd.yaml was found there, and that run may have moved it",
    )
    kinds = dict.fromkeys(kind for host in answering for kind in _find_other_distributions(host))
    instead = [f"{host.name}: {_describe_host_without_etcd(host)}" for host in (without_member or answering)]
    instead += [describe_slow_search(host.name, host.setup.slow_places) for host in answering if host.setup.slow_places]
    if kinds and not without_member:
        names = listed(kinds)
        managed = next(
            (other for other in distributions.OTHER_DISTRIBUTIONS if other.provider and other.name in kinds), None
        )
        meaning = f"{managed.provider} runs the control plane of {managed.name}, including etcd" if managed else ""
        raise Refused(
            f"this is {names}, not a kubeadm control plane: {'; '.join(instead)}",
            reference="distribution-unsupported",
            facts=NO_PLAN,
            meaning=meaning or "runbook restores only etcd that is a static pod of kubeadm, or a systemd service",
            next=(NextStep(Prose("follow that distribution's own recovery manual"), distributions.LAST_RESORT),),
        )
    raise Refused(
        f"no etcd.yaml: {'; '.join(instead)}",
        reference="no-etcd-manifest",
        facts=NO_PLAN,
        meaning="runbook reads a member's settings from etcd.yaml; if no disk has etcd's data, "
        "`runbook init --fresh-hosts` restores on new machines",
        next=(Prose("move the manifests back to the kubelet's directory, or name the control planes with --host"),),
    )


def _find_other_distributions(host: HostFacts) -> list[str]:
    signs = [other.name for other in distributions.recognise(host.setup.distribution_files)]
    services = [kind for name, kind in OTHER_SERVICES.items() if name in host.setup.distribution_services]
    return list(dict.fromkeys([*signs, *services]))


def _describe_host_without_etcd(host: HostFacts) -> str:
    """Describe a host that has no usable etcd.yaml."""
    if host.setup.why_unusable:
        return host.setup.why_unusable
    if host.setup.api:
        kinds = listed(_find_other_distributions(host))
        return (
            f"{host.setup.paths.manifests} has kube-apiserver.yaml, but no etcd.yaml{kinds and f'; signs of {kinds}'}"
        )
    signs = listed(host.setup.distribution_files)
    return f"{describe_missing_manifests(host)}{f'; found {signs}' if signs else ''}; is this host a worker?"


def _warn_of_different_clusters(draft: Draft, hosts: Sequence[HostFacts]) -> None:
    """Warn of members that are in different clusters: after a partial restore, or a member that started a new one."""
    by_id = group_by_line((host.setup.name, f"{status.cluster_id:x}") for host in hosts for status in host.statuses)
    if len(by_id) > 1:
        groups = "; ".join(f"{listed(names)} in {cluster}" for names, cluster in by_id)
        draft.warn("nodes", f"the members are in different clusters: {groups}; find out why before you continue")


def _comment_on_members(draft: Draft, hosts: Sequence[HostFacts]) -> None:
    """Add notes on unanswered questions, and on URLs that differ between the cluster and etcd.yaml."""
    member_hosts = [host for host in hosts if host.setup.member]
    member_addresses = {name for host in member_hosts for name in host.known_names}
    if draft.runs_as.etcd_unit:
        member_addresses |= {
            *draft.missing_addresses,
            *(host_of(url) for node in draft.nodes for url in node.client_urls),
        }
    for host in member_hosts:
        _warn_of_dangerous_settings(draft, host)
    if not any(host.roster.members for host in member_hosts):
        _comment_on_missing_member_list(draft, member_hosts)
    listed_urls = {member.name: set(member.peer_urls) for host in member_hosts for member in host.roster.members}
    for host in member_hosts:
        if host.remote_etcd_servers:
            _comment_on_etcd_servers(draft, host, member_addresses)
        if listed_urls:
            _compare_with_member_list(draft, host, listed_urls)


def _warn_of_dangerous_settings(draft: Draft, host: HostFacts) -> None:
    member = host.setup.member
    if not member:
        return
    file = (
        listed(member.locate_setting(FORCE_NEW_CLUSTER).files)
        if member.unit and member.forces_new_cluster
        else etcd_file(host)
    )
    for danger in member.dangers:
        draft.warn(f"node {host.setup.name}", f"{file}: {danger}; `run` refuses that", host.setup.name)


def _comment_on_missing_member_list(draft: Draft, member_hosts: Sequence[HostFacts]) -> None:
    reasons = group_by_line(
        (host.setup.name, host.roster.error or (host.member and host.member.said) or "not asked")
        for host in member_hosts
    )
    why = "; ".join(f"{listed(names)}: {reason}" for names, reason in reasons)
    lacks_etcdctl = any(host.member and host.member.said == NO_TOOL for host in member_hosts)
    comment = draft.warn if lacks_etcdctl else draft.note
    comment("nodes", f"no etcd could list the cluster's members ({why}): check that this plan has all of them")


def _comment_on_etcd_servers(draft: Draft, host: HostFacts, member_addresses: set[str]) -> None:
    name = host.setup.name
    text = f"kube-apiserver has --etcd-servers={','.join(host.setup.etcd_servers)}, not only the host's own member"
    if not all(host_of(url) in member_addresses for url in host.remote_etcd_servers):
        text += "; `runbook run` accepts only this cluster's members, or their load balancer"
        draft.warn(f"node {name}", text, name)
    elif not host.setup.unit:
        draft.note(f"node {name}", text, name)


def _compare_with_member_list(draft: Draft, host: HostFacts, listed_urls: Mapping[str, set[str]]) -> None:
    name = host.setup.name
    peer_urls = set(host.setup.peer_urls)
    if name not in listed_urls:
        if not any(peer_urls & urls for urls in listed_urls.values()):
            draft.warn(f"node {name}", UNLISTED_WARNING, name)
    elif listed_urls[name] != peer_urls:
        in_cluster = listed(sorted(listed_urls[name]))
        text = f"peer URLs: the cluster has {in_cluster}, but {etcd_file(host)} has {listed(host.setup.peer_urls)}"
        draft.warn(f"node {name}", text, name)


def _choose_name(draft: Draft, hosts: Sequence[HostFacts]) -> None:
    """Use the cluster's name for the plan, if it is valid as a run's name."""
    names = [(host.kubeadm.get("clusterName", ""), "kubeadm's clusterName") for host in hosts]
    names += [(host.setup.cluster_name, f"the cluster's name in {host.setup.paths.kubeconfig}") for host in hosts]
    for given, where in names:
        name = given.replace(".", "-")  # Kubespray's default is cluster.local
        if name and not check_plan_name(name):
            draft.name = name
            draft.note("name", f"from {where}; the run, its directories and its token are named after it")
            return
    draft.note("name", "a default, because the cluster's name is unknown or not a DNS label")


def is_same_machine(first: HostFacts, second: HostFacts) -> bool:
    """Whether both hosts answered, and no answer distinguishes them."""
    if (
        first.why_silent
        or second.why_silent
        or (first.setup.name, first.hostname) != (second.setup.name, second.hostname)
    ):
        return False
    if first.setup.boot_id and second.setup.boot_id and first.setup.boot_id != second.setup.boot_id:
        return False
    pairs = (({*first.addresses}, {*second.addresses}), (first.setup.host_keys, second.setup.host_keys))
    known = [(first_values, second_values) for first_values, second_values in pairs if first_values and second_values]
    if any(not first_values & second_values for first_values, second_values in known):
        return False
    return bool(known) or bool(first.setup.boot_id and second.setup.boot_id)


def require_distinct_machines(hosts: Sequence[HostFacts], words: Mapping[str, str]) -> None:
    """Raise UsageError if two hosts on the command line are one machine. A plan never omits a host silently.

    ``words``: the argument typed for each host, by the host's name.
    """
    for first, second in combinations(hosts, 2):
        if is_same_machine(first, second):
            why = f"the host name is {first.hostname} on both, and no boot ID, address or SSH host key tells them apart"
            raise host_twice_error(words[first.name], words[second.name], why, list(words.values()))


def host_twice_error(first: str, second: str, why: str, words: Sequence[str]) -> UsageError:
    """Return the error for two arguments that mean one machine; the next command has only the first of them."""
    rest = list(words)
    rest.reverse()
    rest.remove(second)
    rest.reverse()
    return UsageError(
        f"--host {first} and --host {second} are the same machine: {why}",
        reference="host-given-twice",
        facts=NOTHING_DONE,
        meaning="name each host once; if you meant another host, correct its --host",
        next=(repeat_with_hosts(rest),),
    )


def warn_of_clones(draft: Draft, hosts: Sequence[HostFacts]) -> None:
    """Warn of machines that share an identifier that should be unique."""
    answering = [host for host in hosts if not host.why_silent]
    for names in _find_sharing_hosts((host.name, [host.setup.machine_id]) for host in answering):
        text = "these hosts have the same /etc/machine-id; kubeadm requires unique ones"
        draft.warn("nodes", f"{listed(names)}: {text}")
    for names in _find_sharing_hosts((host.name, host.setup.host_keys) for host in answering):
        text = (
            "these hosts have the same SSH host key, so each can impersonate the other; create new keys (ssh-keygen -A)"
        )
        draft.warn("nodes", f"{listed(names)}: {text}")


def _find_sharing_hosts(by_host: Iterable[tuple[str, Iterable[str]]]) -> list[tuple[str, ...]]:
    """Return the groups of hosts that have a value in common, each group once."""
    groups = group_by_line((word, value) for word, values in by_host for value in values if value)
    return list(dict.fromkeys(tuple(words) for words, _ in groups if len(words) > 1))
