"""Refuse answers that make no plan, each with the evidence and the remedy; else return the draft."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import chain

from runbook.base.errors import HostLocked, NextStep, Refused
from runbook.base.text import listed
from runbook.checks import k3s_restore
from runbook.cluster import distributions, k3s_server
from runbook.discovery import api_hosts, failed_logins, settings, units
from runbook.discovery import draft as drafting
from runbook.discovery.draft import UNLISTED, Draft, StoredNodes, no_control_plane
from runbook.discovery.duplicate_hosts import mind_clones
from runbook.discovery.failed_logins import NEW_MACHINES
from runbook.discovery.observations import NO_TOOL, HostSurvey, host_of
from runbook.discovery.output_file import NO_PLAN
from runbook.guidance.foreign_lock import MEANS
from runbook.hosts.commands import ssh_command
from runbook.model.command_lines import adoption
from runbook.model.host_lock import described
from runbook.model.network_address import loops_back
from runbook.model.plan import RunsAs
from runbook.model.services import STATIC_POD, SYSTEMD
from runbook.planfile.formats import plan_name
from runbook.planfile.locations import etcd_url
from runbook.supervisors.static_pods.manifest_files import not_running
from runbook.survey.facts.snapshot import Source
from runbook.view.preview.quoting import grouped

SERVICES = {"etcd": "etcd as a service of the host", "k3s": "k3s", "rke2-server": "RKE2"}


def judge(
    seen: Sequence[HostSurvey],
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
    made, stored, others = Draft(source=source, upload=upload, restores=restores), stored or StoredNodes(), seen
    _locked([s for s in seen if s.holder and _in_outage(s)], "that run has stopped the services there")
    if api_hosts.is_external(seen) or api_hosts.lacks_one(seen, stored):
        apis = api_hosts.among(seen)
        others = [s for s in seen if s not in apis]
        bare = [s for s in others if not (s.silent or s.member)]
        if any(s.holder for s in bare):
            _nothing(bare, ())
        _unusable_units([s for s in seen if not s.silent])
        if not any(s.member for s in seen) and any(map(_others, bare)):
            _refuse(others, again)
        api_hosts.refuse_half(seen, stored, again, restores=restores)
        others = api_hosts.add(made, seen, resolved or {}, stored) if restores else others
    _refuse(others, again)
    given = [s for s in others if not s.silent and not s.member]
    for s in seen:
        if s.holder:
            made.warn("top", f"another run has locked {s.word}: {described(s.holder)}; {MEANS}")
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


def _supervisors(made: Draft, seen: Sequence[HostSurvey]) -> None:
    """Set the supervisors, and name any other etcd beside a member. Raises Refused if the hosts differ."""
    etcds = {s.word: s.member.unit for s in seen if s.member}
    apis = {s.word: s.api.unit for s in seen if s.api}
    unit, as_units = next(iter(etcds.values())), any(apis.values())
    if len(set(etcds.values())) > 1 or len(set(apis.values())) > 1 or (as_units and not unit):
        found = (("etcd", etcds), ("the API server", apis))
        ways = [(word, f"{what} is {own or 'a static pod'}") for what, each in found for word, own in each.items()]
        raise Refused(
            "the hosts run their services in different ways: "
            + "; ".join(f"{listed(words)}: {way}" for words, way in grouped(ways)),
            reference="layout-mixed",
            true=NO_PLAN,
            means="all hosts must run etcd alike, and the API servers too; systemd may run these only if it runs etcd",
            next=("check that all hosts belong to one cluster, and that none has lost a manifest",),
        )
    made.runs_as = RunsAs(SYSTEMD if unit else STATIC_POD, SYSTEMD if as_units else STATIC_POD, unit)
    for s in (s for s in seen if s.runs_as.etcd_unit):
        for other in (one for one in units.members(s.looked.units) if one.unit != unit):
            made.note("etcd", f"{other.unit} is another etcd, such as one for events; runbook leaves it alone", s.name)


def _refuse(seen: Sequence[HostSurvey], again: api_hosts.Again) -> None:
    heard = [s for s in seen if not s.silent]
    if not heard:
        raise failed_logins.refusal(seen, again(()))
    _unreadable(heard)
    _unusable_units(heard)
    headless = [s for s in heard if s.api and not s.member]
    if headless or not any(s.member for s in heard):
        _k3s(seen)
        _nothing(heard, headless)
    _unreachable([s for s in heard if s.member])
    names: dict[str, str] = {}
    for s in heard:
        if s.member and (other := names.setdefault(s.name, s.word)) != s.word:
            raise Refused(
                f"{other} and {s.word} are two machines, but both {_file(s)} files have --name={s.name}",
                reference="member-name-twice",
                true=NO_PLAN,
                means="one machine may be a copy or a replacement of the other; only one of them can be this member",
                next=(
                    NextStep(
                        "runbook init --host HOST --host HOST",
                        f"all control planes, but only one of {other} and {s.word}",
                    ),
                ),
            )


def _unreadable(heard: Sequence[HostSurvey]) -> None:
    """Refuse an etcd.yaml that does not clearly state what the plan needs."""
    unclear: list[tuple[HostSurvey, str]] = []
    for s in heard:
        file = s.looked.files.get("etcd.yaml")
        if s.member:
            unclear += [(s, why) for why in s.member.unclear]
        elif file and file.pod:
            unclear.append((s, not_running(file.pod, "etcd")))
    if unclear:
        edit, name = _edit(unclear[0][0]), _file(unclear[0][0])
        raise Refused(
            f"{name} is ambiguous: " + "; ".join(f"{s.word}: {why}" for s, why in unclear),
            reference="etcd-manifest-unreadable",
            true=NO_PLAN,
            means=f"runbook reads a member's name, URLs and directories from its {name} and its configuration file",
            next=(NextStep(edit, "give each setting once, with a plain value, then run runbook init again"),),
        )


def _unusable_units(heard: Sequence[HostSurvey]) -> None:
    """Refuse hosts on which a unit seems to run etcd, but not in a way that runbook can stop and read."""
    urls = [url for s in heard for url in (*s.etcd_servers, *chain(*s.initial_cluster.values()))]
    named = {host_of(url) for url in urls}
    suspects = [s for s in heard if not (s.member or s.api_only) and (s.api or not named or named & s.called)]
    found = [(s, *one) for s in suspects for one in units.obstacles(s.looked.units).items()]
    if found:
        raise Refused(
            "etcd's systemd service cannot be used: " + "; ".join(f"{s.word}: {why}" for s, _, why in found),
            reference="etcd-unit-unusable",
            true=NO_PLAN,
            means="runbook knows etcd as the process of a systemd service, and reads its settings from the unit files",
            next=(ssh_command(found[0][0].place, "systemctl", "cat", "--", found[0][1]),),
        )


def _edit(s: HostSurvey) -> str:
    if s.member and s.member.unit:
        return ssh_command(s.place, "systemctl", "cat", s.member.unit)
    return ssh_command(s.place, "vi", f"{s.paths.manifests}/etcd.yaml")


def _file(s: HostSurvey) -> str:
    return s.runs_as.etcd_unit or "etcd.yaml"


def _unreachable(members: Sequence[HostSurvey]) -> None:
    """Refuse advertised addresses that lead every host to itself."""
    wrong: list[tuple[HostSurvey, str]] = []
    for s in members:
        for flag in ("advertise-client-urls", "initial-advertise-peer-urls"):
            it = s.member.settings.get(flag) if s.member else None
            # A single member need not be reachable for others, but no plan can hold "every address" (0.0.0.0).
            bad = loops_back if len(members) > 1 else etcd_url
            if it and s.member and any(bad(url) for url in s.member.urls(flag)):
                wrong.append((s, f"{it.by} is {it.value}"))
    if wrong:
        edit = _edit(wrong[0][0])
        raise Refused(
            "members advertise addresses that other hosts cannot reach: "
            + "; ".join(f"{s.word}: {why}" for s, why in wrong),
            reference="member-address-unreachable",
            true=NO_PLAN,
            means="after a restore, the members must reach each other at these addresses",
            next=(NextStep(edit, "on each of these hosts, set the host's own address; then run runbook init again"),),
        )


def _k3s(seen: Sequence[HostSurvey]) -> None:
    """Refuse the servers of k3s or RKE2, with the vendor's order for a restore."""
    servers = [(s.place, it) for s in seen if (it := k3s_server.parsed(s.looked.many.get(k3s_server.WORD, ())))]
    if not servers or any(s.member or s.api or s.holder for s in seen):
        return
    order = k3s_restore.order(servers, [s.word for s in seen if s.silent])
    names = listed(dict.fromkeys(k3s_server.NAMES[server.kind] for _, server in servers))
    verify = NextStep("runbook snapshot verify FILE --token-file TOKEN", "only if you must restore: see above")
    raise Refused(
        f"this is {names}, not a kubeadm control plane: runbook does not restore {listed(n.name for n, _ in servers)}",
        reference="distribution-unsupported",
        true=NO_PLAN,
        means=order.warning,
        next=(verify if order.tasks else "use that distribution's own restore procedure",),
        by_hand=order.lines(),
    )


def _in_outage(s: HostSurvey) -> bool:
    """Return True if a unit is held, or if the host of a unit is a control plane without its API server."""
    parked = bool(s.runs_as.etcd_unit) and not s.api and "kubeconfig" in s.looked.words
    return parked or any(one.is_held for one in s.looked.units.values())


def _locked(held: Sequence[HostSurvey], why: str) -> None:
    """Raise HostLocked if there are such hosts."""
    if held:
        who = "; ".join(f"another run has locked {s.word}: {described(s.holder)}" for s in held if s.holder)
        one = next((s for s in held if s.holder and s.holder.run), held[0])
        run, workspace = (one.holder.run, one.holder.workspace) if one.holder else ("", "")
        adopt = adoption(one.place, run, workspace)
        next_ = (f"runbook status {run}".strip(), NextStep(adopt, "only if the machine that started that run is lost"))
        raise HostLocked(
            f"{who}; {why}",
            reference="host-locked",
            true=NO_PLAN,
            means=MEANS,
            next=next_,
        )


def _nothing(heard: Sequence[HostSurvey], headless: Sequence[HostSurvey]) -> None:
    """Refuse control planes without an etcd.yaml, and report what they have instead."""
    _locked(
        [s for s in heard if s.holder and not s.member], "no etcd.yaml was found there, and that run may have moved it"
    )
    kinds = dict.fromkeys(kind for s in heard for kind in _others(s))
    instead = [f"{s.word}: {_instead(s)}" for s in (headless or heard)]
    if kinds and not headless:
        names = listed(kinds)
        managed = next((other for other in distributions.OTHERS if other.provider and other.name in kinds), None)
        means = f"{managed.provider} runs the control plane of {managed.name}, including etcd" if managed else ""
        raise Refused(
            f"this is {names}, not a kubeadm control plane: {'; '.join(instead)}",
            reference="distribution-unsupported",
            true=NO_PLAN,
            means=means or "runbook restores only etcd that is a static pod of kubeadm, or a systemd service",
            next=(NextStep("follow that distribution's own recovery manual", distributions.LAST_RESORT),),
        )
    raise Refused(
        f"no etcd.yaml: {'; '.join(instead)}",
        reference="no-etcd-manifest",
        true=NO_PLAN,
        means=f"runbook reads a member's settings from etcd.yaml; if no disk has etcd's data, {NEW_MACHINES}",
        next=("move the manifests back to the kubelet's directory, or name the control planes with --host",),
    )


def _others(s: HostSurvey) -> list[str]:
    signs = [other.name for other in distributions.recognised(s.looked.many.get("sign", ()))]
    services = [kind for name, kind in SERVICES.items() if s.looked.pairs.get(f"service {name}") == "active"]
    return list(dict.fromkeys([*signs, *services]))


def _instead(s: HostSurvey) -> str:
    """Describe a host that has no usable etcd.yaml."""
    file = s.looked.files.get("etcd.yaml")
    if s.looked.unread:
        return f"{s.paths.manifests} is not readable: {s.looked.unread}"
    if file and file.pod:
        return f"{s.paths.manifests}/etcd.yaml {not_running(file.pod, 'etcd')}"
    if file:
        return f"{s.paths.manifests}/etcd.yaml: {file.why}"
    if s.api:
        kinds = listed(_others(s))
        return f"{s.paths.manifests} has kube-apiserver.yaml, but no etcd.yaml{kinds and f'; signs of {kinds}'}"
    odd = [f.name for f in s.looked.files.values() if f.pod and f.pod.runs("etcd")]
    if odd:
        return f"etcd runs from {listed(odd)}, not from kubeadm's etcd.yaml"
    signs = listed(s.looked.many.get("sign", ()))
    return f"{no_control_plane(s)}{f'; found {signs}' if signs else ''}; is this host a worker?"


def _clusters(made: Draft, seen: Sequence[HostSurvey]) -> None:
    """Warn of members that are in different clusters: after a partial restore, or a member that started a new one."""
    by_id: dict[int, list[str]] = {}
    for s in seen:
        for e in s.statuses:
            by_id.setdefault(e.cluster_id, []).append(s.name)
    if len(by_id) > 1:
        groups = "; ".join(f"{listed(names)} in {cluster:x}" for cluster, names in by_id.items())
        made.warn("nodes", f"the members are in different clusters: {groups}; find out why before you continue")


def _lists(made: Draft, seen: Sequence[HostSurvey]) -> None:
    """Add notes on unanswered questions, and on URLs that differ between the cluster and etcd.yaml."""
    asked = [s for s in seen if s.member]
    members = {name for s in asked for name in s.called}
    if made.runs_as.etcd_unit:
        members |= {*made.missing, *(host_of(url) for node in made.nodes for url in node.client_urls)}
    for s in asked:
        for text in s.member.dangers if s.member else ():
            made.warn(f"node {s.name}", f"{_file(s)}: {text}; `run` refuses that", s.name)
    if not any(s.members for s in asked):
        reasons = grouped((s.name, s.members_said or s.etcd_said or "not asked") for s in asked)
        why = "; ".join(f"{listed(names)}: {reason}" for names, reason in reasons)
        say = made.warn if any(s.etcd_said == NO_TOOL for s in asked) else made.note
        say("nodes", f"no etcd could list the cluster's members ({why}): check that this plan has all of them")
    listed_ = {m.name: set(m.peer_urls) for s in asked if s.members for m in s.members.members}
    for s in asked:
        if s.foreign:
            text = f"kube-apiserver has --etcd-servers={','.join(s.etcd_servers)}, not only the host's own member"
            if all(host_of(url) in members for url in s.foreign):
                if not s.runs_as.etcd_unit:
                    made.note(f"node {s.name}", text, s.name)
            else:
                made.warn(f"node {s.name}", f"{text}; `runbook run` accepts only etcd servers of this cluster", s.name)
        if listed_ and s.name not in listed_ and not any(set(s.peer_urls) & urls for urls in listed_.values()):
            made.warn(f"node {s.name}", UNLISTED, s.name)
        if s.name in listed_ and listed_[s.name] != set(s.peer_urls):
            other = listed(sorted(listed_[s.name]))
            text = f"peer URLs: the cluster has {other}, but {_file(s)} has {listed(s.peer_urls)}"
            made.warn(f"node {s.name}", text, s.name)


def _name(made: Draft, seen: Sequence[HostSurvey]) -> None:
    """Use the cluster's name for the plan, if it is valid as a run's name."""
    names = [(s.kubeadm.get("clusterName", ""), "kubeadm's clusterName") for s in seen]
    names += [(s.looked.words.get("cluster", ""), f"the cluster's name in {s.paths.kubeconfig}") for s in seen]
    for given, where in names:
        name = given.replace(".", "-")  # Kubespray's default is cluster.local
        if name and not plan_name(name):
            made.name = name
            made.note("name", f"from {where}; the run, its directories and its token are named after it")
            return
    made.note("name", "a default, because the cluster's name is unknown or not a DNS label")
