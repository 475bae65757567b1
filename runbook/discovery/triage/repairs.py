"""The commands of the ways that need no restore, for a person to paste one at a time. Pure."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator
from dataclasses import replace

from runbook.base.errors import NextStep
from runbook.base.text import listed
from runbook.checks.words import on
from runbook.discovery.draft import PUT_BACK
from runbook.discovery.triage.decision import Kind, to_replace
from runbook.discovery.triage.facts import API, ETCD, KUBELET, PODS, RUNTIME, Cluster, Member

NO_LOGIN = "the commands need a healthy member: fix the login on one, and name it with --host"
END_POD = "crictl pods -q --namespace kube-system --label component=etcd | xargs -r crictl stopp"
"""A kubelet that cannot reach an API server never ends the pod of an old manifest, and the new pod waits for that."""
SET_ASIDE = 'test ! -e "$0" || mv -T "$0" "$(mktemp -d "$0.replaced-XXXXXX")"'


def by_hand(work: str) -> NextStep:
    """Return a step that has no command."""
    return NextStep("", work)


def _etcdctl(m: Member, *words: str) -> str:
    return on(m.node, *m.etcdctl, *words)


def _stop(m: Member, *pods: str) -> str:
    return on(m.node, "sh", "-c", f'crictl ps -q --name "^({"|".join(pods)})$" | xargs -r crictl stop --timeout 5')


def services(m: Member) -> Iterator[NextStep]:
    """Yield what a host needs before its static pods can run."""
    paths = m.node.paths
    if m.full:
        yield by_hand(f"free space on the disk of {paths.data_dir} on {m.name}; delete none of etcd's files")
    if m.stray and not m.broken:
        wal, there = paths.wal_dir or f"{paths.data_dir}/member/wal", paths.manifests
        words = (wal, m.stray, f"{there}/.etcd.yaml.part", f"{there}/etcd.yaml")
        yield NextStep(on(m.node, "sh", "-c", PUT_BACK, *words), f"puts etcd.yaml back on {m.name}")
    if missing := [f"{pod}.yaml" for pod in m.no_manifest if pod != ETCD or m.broken]:
        yield by_hand(f"move {listed(missing)} back to {paths.manifests} on {m.name}")
    if RUNTIME in m.stopped:
        yield NextStep(on(m.node, "systemctl", "start", "containerd"), "with CRI-O, start crio instead")
    if KUBELET in m.stopped:
        yield NextStep(on(m.node, "systemctl", "start", KUBELET), f"the kubelet starts the pods on {m.name}")


def _restart(c: Cluster) -> Iterator[NextStep]:
    # Without quorum, a member that runs only waits for those that do not.
    causes = [m for m in c.down if c.quorum or m.silent or {KUBELET, RUNTIME, ETCD} & set(m.stopped)]
    for m in causes or c.down:
        if m.silent:
            yield by_hand(f"bring {m.name} ({m.node.host}) back: check its power and network, and name it with --host")
        else:
            yield from list(services(m)) or _failing(m)


def _failing(m: Member) -> Iterator[NextStep]:
    """The kubelet runs, so a pod either crashes or hangs."""
    pod = ETCD if not m.serves else API if not m.api_ready else m.stopped[0]
    log = f'crictl ps -a -q --name "^{pod}$" | head -n 1 | xargs -r crictl logs --tail 20'
    yield NextStep(on(m.node, "sh", "-c", log), f"shows why {pod} fails on {m.name}; fix that first")
    if pod in m.stopped:
        yield NextStep(on(m.node, "systemctl", "restart", KUBELET), f"starts {pod} without the back-off")
        return
    if pod == ETCD:
        yield by_hand(f"check that the other members can reach {listed(m.node.peer_urls)}")
    yield NextStep(_stop(m, pod), f"if {pod} hangs: the kubelet starts it again")


def _renew(c: Cluster) -> Iterator[NextStep]:
    expired = [m for m in c.members if m.expired]
    for m in expired:
        if authorities := [path for path in m.expired if posixpath.basename(path) == "ca.crt"]:
            yield by_hand(f"check the clock of {m.name}, then rotate {listed(authorities)}: kubeadm renews no CA")
        pki = posixpath.dirname(posixpath.dirname(m.node.paths.etcd_ca))
        yield NextStep(on(m.node, "kubeadm", "certs", "renew", "all", f"--cert-dir={pki}"))
    for m in expired:
        wait = "; wait for it before the next host" if c.quorum else ""
        yield NextStep(_stop(m, *PODS), f"the kubelet restarts the control plane on {m.name}{wait}")


def _clear_alarm(c: Cluster) -> Iterator[NextStep]:
    if not c.sound:
        yield by_hand(NO_LOGIN)
        return
    first, patient = c.sound[0], "--command-timeout=10m"
    if c.alarms == ("NOSPACE",):  # a CORRUPT alarm, here of a member that is gone, forbids a compaction
        if first.revision > c.compacted:
            yield NextStep(
                _etcdctl(first, patient, "compact", "--physical", str(first.revision)), "drops old revisions"
            )
        for m in (m for m in c.members if m.serves):
            if m.silent:
                yield by_hand(f"run `etcdctl defrag` on {m.name} too")
            else:
                yield NextStep(_etcdctl(m, patient, "defrag"), f"shrinks the database of {m.name}")
    again = "if NOSPACE comes back, delete objects or raise --quota-backend-bytes in etcd.yaml"
    yield NextStep(_etcdctl(first, "alarm", "disarm"), again)


def _replace(c: Cluster) -> Iterator[NextStep]:
    """Remove all failed members, because etcd adds none while one is down. Add one: the next triage adds the next."""
    if not c.sound:
        yield by_hand(NO_LOGIN)
        return
    helper, failed = c.sound[0], to_replace(c)
    if "CORRUPT" in c.alarms and all(m.serves for m in c.members):
        hashes = _etcdctl(helper, "endpoint", "hashkv", "--cluster", f"--rev={helper.revision}")
        yield NextStep(hashes, "continue only if the members that stay have the same hash")
    for m in failed:
        if not m.silent:
            yield NextStep(on(m.node, "systemctl", "stop", KUBELET))
            yield NextStep(_stop(m, *PODS), f"stops the control plane on {m.name}")
        if m.id:
            yield NextStep(_etcdctl(helper, "member", "remove", f"{m.id:x}"), f"removes {m.name} from etcd")
    if "CORRUPT" in c.alarms:
        yield NextStep(_etcdctl(helper, "alarm", "disarm"))
    if failed[0].silent:
        yield by_hand(f"delete the node {failed[0].name}, and add a new host with `kubeadm join --control-plane`")
    else:
        yield from _rejoin(failed[0], helper, [m for m in c.members if m not in failed[1:]])


def _rejoin(m: Member, helper: Member, members: list[Member]) -> Iterator[NextStep]:
    paths = m.node.paths
    yield NextStep(on(m.node, "sh", "-c", END_POD), "ends etcd's old pod")
    for directory in filter(None, (f"{paths.data_dir}/member", paths.wal_dir)):
        note = "sets old data aside; delete it later, because it has every Secret"
        yield NextStep(on(m.node, "sh", "-c", SET_ASIDE, directory), note)
    yield from services(replace(m, stopped=tuple(name for name in m.stopped if name != KUBELET)))
    peers = ",".join(f"{one.name}={url}" for one in members for url in one.node.peer_urls)
    escaped, manifest = re.sub(r"[\\|&]", r"\\\g<0>", peers), f"{paths.manifests}/etcd.yaml"
    flags = rf"\1--initial-cluster={escaped}\n\1--initial-cluster-state=existing"
    edit = rf"/^ *- --initial-cluster-state=/d; s|^\( *- \)--initial-cluster=.*|{flags}|"
    yield NextStep(on(m.node, "sed", "-i", edit, manifest), "makes etcd join the current members")
    check = on(m.node, "grep", "-F", "-A1", "-e", f"--initial-cluster={peers}", manifest)
    yield NextStep(check, "must show both flags; otherwise set them by hand")
    add = _etcdctl(helper, "member", "add", m.name, f"--peer-urls={','.join(m.node.peer_urls)}")
    yield NextStep(add, "if etcd says `unhealthy cluster`, repeat this after five seconds")
    yield NextStep(on(m.node, "systemctl", "start", KUBELET), f"{m.name} gets the data from the leader")


REPAIRS = {Kind.RESTART: _restart, Kind.RENEW: _renew, Kind.ALARM: _clear_alarm, Kind.REPLACE: _replace}
