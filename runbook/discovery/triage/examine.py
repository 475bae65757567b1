"""Read the facts from the hosts: services, certificates, etcd's own view, and the disks. Nothing is written there."""

from __future__ import annotations

import contextlib
import posixpath
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from runbook.base.errors import HostLocked
from runbook.base.text import listed
from runbook.base.untrusted import ParseError
from runbook.checks.preflight import certificates
from runbook.checks.preflight.members import statuses
from runbook.checks.words import ask, script
from runbook.cluster import clients, crictl, etcd
from runbook.cluster.certificates import certificate
from runbook.discovery import questions
from runbook.discovery.draft import Draft, members_of
from runbook.discovery.observations import Seen, host_of, target
from runbook.discovery.triage import member_data
from runbook.discovery.triage.facts import KUBELET, PODS, RUNTIME, Cluster, Data, Member
from runbook.guidance import foreign_lock
from runbook.hosts.fleet import connect
from runbook.model.host_lock import described
from runbook.model.plan import Node, Plan
from runbook.model.step import Binding, Command, Result, Target
from runbook.model.transport import Claim
from runbook.snapshots.recovery.disks import Disk, host_disks, in_parallel

Answers = Mapping[str, Result]
WAL_FILE_KIB = 62_500
"""etcd stops if it cannot allocate its next WAL file."""
IN_CONTAINER = ("sh", "-c", 'crictl exec $(crictl ps -q --name "^etcd$" | head -n 1) "$0" "$@"', "etcdctl")
_ALARM = re.compile(r"(?:memberID:(\d{1,20}) +)?alarm:([A-Z]+)")


def refuse_locked(seen: Sequence[Seen]) -> None:
    """Raise HostLocked for an unfinished run. What looks broken may be its work, and a repair would undo that work."""
    locked = [(s, s.holder) for s in seen if s.holder]
    if locked:
        holder = locked[0][1]
        hosts = [s for s, other in locked if other.run == holder.run]
        raise HostLocked(
            f"an unfinished run has locked {listed(s.name or s.word for s in hosts)}: {described(holder)}",
            reference="run-locked",
            true="no host is changed, and no plan was written",
            means="that run may have stopped the cluster: resume it or roll it back before you repair anything",
            next=foreign_lock.advice(holder, [target(s, len(seen)) for s in hosts]),
        )


def examine(plan: Plan, draft: Draft, seen: Sequence[Seen], since: float) -> Cluster:
    """Return the facts, with the deletions after ``since`` (seconds since 1970). Raises Refused and OSError."""
    heard = {s.name: s for s in seen if s.pod}
    nodes = [Target(plan, Binding(run="triage"), node) for node in plan.nodes if node.name in heard]
    with host_disks(nodes) as disks:
        in_parallel(disks, Disk.read_log)
        asked = {n.name: _questions(n, heard[n.name]) for n in nodes}
        with contextlib.closing(connect(nodes, Claim(0))) as hosts:
            got = hosts.ask({name: list(commands.values()) for name, commands in asked.items()})
        answers = {name: dict(zip(asked[name], results, strict=True)) for name, results in got.items()}
        members = [_member(n.node, heard[n.name], answers[n.name]) for n in nodes]
        lying = sorted(((b.at, f"host://{s.name}{b.path}") for s in heard.values() for b in s.backups), reverse=True)
        cluster = Cluster(tuple(members), 0, draft.source, found=tuple(url for _, url in lying[:3]))
        configured = {name: bool(a["config"].out.strip()) for name, a in answers.items() if a["config"].ok}
        cluster = member_data.judge(cluster, disks, configured, since)
    ours = [m.name for m in cluster.members if m.data not in (Data.EMPTY, Data.FOREIGN, Data.REMOVED)]
    if 0 < cluster.voters <= len(plan.nodes) and not cluster.quorum:
        draft = replace(draft, missing=[])  # old manifests name members that were removed long ago
    all_read = 0 < cluster.voters <= sum(m.data is Data.INTACT for m in cluster.members)
    everyone = (*cluster.members, *(() if all_read else _absent(plan, draft, seen, ours)))
    cluster = replace(cluster, members=everyone, voters=cluster.voters or len(everyone))
    return _with_etcds_view(cluster, [answers[name] for name in ours])


def _questions(n: Target, seen: Seen) -> dict[str, Command]:
    inside, tool, paths = target(seen, len(n.plan.nodes)), seen.tool("etcdctl"), n.node.paths
    config = ("get", f"{seen.prefix}/configmaps/kube-system/kubeadm-config", "--keys-only", "--consistency=s")
    return {
        "kubelet": ask("systemctl", "is-active", "kubelet"),
        "containers": ask("crictl", "ps", "-a", "-o", "json"),
        "certificates": script(certificates.READ, *_certificates(n.node)),
        "free": ask("df", "-k", "--output=avail", paths.data_dir, paths.wal_dir or paths.data_dir),
        "config": questions.etcdctl(inside, tool, *config, form="simple"),
        "members": questions.etcdctl(inside, tool, "member", "list"),
        "status": questions.status(inside, tool),
        "api": clients.kubectl(n, "get", "--raw", "/readyz", timeout=questions.QUICK),
    }


def _certificates(node: Node) -> list[str]:
    pki = certificates.pki(node)
    return [
        node.paths.etcd_ca,
        *(f"{certificates.beside(node)}/{name}.crt" for name in ("server", "peer")),
        *(f"{pki}/{name}.crt" for name in ("ca", "apiserver", "apiserver-etcd-client", "apiserver-kubelet-client")),
        *(f"{posixpath.dirname(pki)}/{name}.conf" for name in ("admin", "controller-manager", "scheduler")),
    ]


def _member(node: Node, seen: Seen, answers: Answers) -> Member:
    """Return a member without the state of its data."""
    own, tool = statuses(answers["status"]), seen.tool("etcdctl")
    paths = target(seen, 1).node.paths
    tls = (f"--cacert={paths.etcd_ca}", f"--cert={paths.etcd_cert}", f"--key={paths.etcd_key}")
    return Member(
        node,
        revision=own[0].revision if own else 0,
        has_database=bool(seen.disk.get(f"{paths.data_dir}/member/snap/db", True)),
        answers=bool(own),
        serves=any(status.leader for status in own),
        api_ready=answers["api"].ok,
        stopped=tuple(_stopped(answers)),
        expired=tuple(_expired(answers["certificates"])),
        full=any(int(free) < WAL_FILE_KIB for free in re.findall(r"\b\d{1,20}\b", answers["free"].out)),
        no_manifest=tuple(pod for pod in PODS if f"{pod}.yaml" not in seen.looked.files),
        stray=seen.looked.words.get("stray", ""),
        etcdctl=(*((tool,) if tool else IN_CONTAINER), f"--endpoints={node.client_urls[0]}", *tls),
    )


def _stopped(answers: Answers) -> Iterator[str]:
    if not answers["kubelet"].ok:
        yield KUBELET
    try:
        containers = crictl.containers(answers["containers"].out)
    except ParseError:
        yield RUNTIME
        return
    running = {c.name for c in containers if c.running and c.namespace == "kube-system"}
    yield from (pod for pod in PODS if pod not in running)


def _expired(result: Result) -> Iterator[str]:
    """Yield the files that have expired by the host's own clock."""
    with contextlib.suppress(ParseError):
        files = certificates.seen(result.out)
        for path in files.texts:
            with contextlib.suppress(ParseError):
                if certificate(files.pem(path)).not_after < files.now:
                    yield path


def _absent(plan: Plan, draft: Draft, seen: Sequence[Seen], ours: Sequence[str]) -> Iterator[Member]:
    """Yield the members whose hosts were not read. The others may still see their etcd."""
    serving = {host_of(e.endpoint) for s in seen if s.name in ours for e in s.everyone if e.leader}
    reasons = {s.place.host: s.silent for s in seen}
    nodes = [node for node in plan.nodes if node.name not in {s.name for s in seen}]
    for known in members_of(seen, draft.source):
        if known.peer_urls and (host := host_of(known.peer_urls[0])) in draft.missing:
            nodes.append(
                replace(
                    plan.nodes[0],
                    name=known.name or host,
                    host=host,
                    peer_urls=known.peer_urls,
                    client_urls=known.client_urls,
                )
            )
    if not ours:  # an empty cluster knows no other member, but a silent host may have all the data
        nodes += [s.place for s in seen if s.silent and s.place.host not in {node.host for node in nodes}]
    for node in nodes:
        why = reasons.get(node.host, "not given with --host") or "the host has no etcd.yaml"
        yield Member(node, why=why, serves=any(host_of(url) in serving for url in node.client_urls))


def _with_etcds_view(cluster: Cluster, answers: Sequence[Answers]) -> Cluster:
    """Add the members' IDs and the alarms. A CORRUPT alarm without an ID means that no majority agrees."""
    ids: dict[str, int] = {}
    for answer in answers:
        with contextlib.suppress(ParseError):
            ids |= {url: m.id for m in etcd.member_list(answer["members"].out).members for url in m.peer_urls}
    errors = (error for answer in answers for status in statuses(answer["status"]) for error in status.errors)
    alarms = {(int(found[1] or 0), found[2]) for error in errors if (found := _ALARM.search(error))}
    members = []
    for m in cluster.members:
        number = next((ids[url] for url in m.node.peer_urls if url in ids), m.id)
        if ids and m.silent and not (number or m.serves):
            continue  # a former member, which must not be brought back
        blamed = bool(alarms & {(number, "CORRUPT"), (0, "CORRUPT")})
        members.append(replace(m, id=number, blamed=blamed, data=Data.CORRUPT if blamed and not m.silent else m.data))
    survivor = "" if any(m.data is Data.CORRUPT for m in members) else cluster.survivor
    return replace(cluster, members=tuple(members), alarms=tuple(sorted({a for _, a in alarms})), survivor=survivor)
