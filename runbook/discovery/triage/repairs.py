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
from runbook.discovery.triage.decision import Kind, to_investigate, to_replace, to_restart
from runbook.discovery.triage.diagnosis import held_back
from runbook.discovery.triage.facts import ETCD, KUBELET, PODS, RUNTIME, Cluster, Member, names
from runbook.discovery.triage.host_state import OWN

NO_LOGIN = "the commands need a healthy member: fix the login on one, and name it with --host"
END_POD = "crictl pods -q --namespace kube-system --label component=etcd | xargs -r crictl stopp"
"""A kubelet that cannot reach an API server never ends the pod of an old manifest, and the new pod waits for that."""
SET_ASIDE = 'test ! -e "$0" || mv -T "$0" "$(mktemp -d "$0.replaced-XXXXXX")"'
DROP_FORCE = 'sed -i --follow-symlinks "/^[ -]*force-new-cluster/d" "$0" && ! grep -i "^[^#]*force.new.cluster" "$0"'
SAME_HASH = 'h=$("$0" "$@") && echo "$h" && test "$(echo "$h" | cut -d, -f2 | sort -u | wc -l)" = 1'
UNTIL_IT_WORKS = 'for _ in $(seq 60); do "$0" "$@" && exit; sleep 2; done; exit 1'
PROMOTE = (
    'for _ in $(seq 60); do "$@" member promote "$("$@" member list | grep -F "$0" | cut -d, -f1)" && exit; '
    "sleep 2; done; exit 1"
)
"""etcd promotes a learner only when it has caught up. Its ID is not known before `member add`."""
KUBELET_RUNS = "systemctl is-active kubelet"


def by_hand(work: str) -> NextStep:
    """Return a step that has no command."""
    return NextStep("", work)


def _etcdctl(m: Member, *words: str) -> str:
    return on(m.node, *m.etcdctl, *words)


def _stop(*pods: str) -> str:
    return f'crictl ps -q {OWN} --name "^({"|".join(pods)})$" | xargs -r crictl stop --timeout 5'


def precautions(c: Cluster) -> Iterator[NextStep]:
    """Yield what comes before every way: no etcd may start with a setting that destroys data."""
    for m in c.members:
        manifest = m.config_file or m.stray or f"{m.node.paths.manifests}/etcd.yaml"
        if m.forces_new_cluster:
            note = f"removes --force-new-cluster on {m.name}; if this fails, remove it by hand before you go on"
            yield NextStep(on(m.node, "sh", "-c", DROP_FORCE, manifest), note)
            if ETCD in m.stopped and RUNTIME not in m.stopped:
                yield NextStep(on(m.node, "sh", "-c", END_POD), "ends the pod that has the flag")
        if len(m.dangers) > m.forces_new_cluster:
            yield by_hand(f"correct {manifest} on {m.name}: {'; '.join(m.dangers[m.forces_new_cluster :])}")


def services(m: Member) -> Iterator[NextStep]:
    """Yield what a host needs before its static pods can run."""
    paths = m.node.paths
    if m.full:
        yield by_hand(f"free space on the disk of {paths.data_dir} on {m.name}; delete none of etcd's files")
    if m.stray and not m.broken:
        wal, there = paths.wal_dir or f"{paths.data_dir}/member/wal", paths.manifests
        words = (wal, m.stray, f"{there}/.etcd.yaml.part", f"{there}/etcd.yaml")
        yield NextStep(on(m.node, "sh", "-c", PUT_BACK, *words), f"puts etcd.yaml back on {m.name}")
    if missing := [f"{pod}.yaml" for pod in m.no_manifest if pod != ETCD or m.broken or m.bare]:
        yield by_hand(f"move {listed(missing)} back to {paths.manifests} on {m.name}")
    if m.kubelet_certificate:
        new = f"`kubeadm kubeconfig user --org system:nodes --client-name system:node:{m.name}`"
        yield by_hand(
            f"the kubelet on {m.name} cannot start with the expired {m.kubelet_certificate}: write a new kubelet.conf "
            f"with {new}, keep its old server, move /var/lib/kubelet/pki/kubelet-client* away, and restart the kubelet"
        )
    if RUNTIME in m.stopped:
        yield NextStep(on(m.node, "systemctl", "start", "containerd"), "with CRI-O, start crio instead")
    if KUBELET in m.stopped:
        yield NextStep(on(m.node, "systemctl", "start", KUBELET), f"the kubelet starts the pods on {m.name}")


def _start(m: Member) -> Iterator[NextStep]:
    needed = list(services(m))
    yield from needed
    if not needed or (m.full and KUBELET not in m.stopped):
        yield NextStep(on(m.node, "systemctl", "restart", KUBELET), f"starts the pods on {m.name} without the back-off")


def _restart(c: Cluster) -> Iterator[NextStep]:
    for m in (found.member for found in to_restart(c)):
        if m.silent:
            advice = "check its power, its network and the login, and name it with --host"
            yield by_hand(f"bring {m.name} ({m.node.host}) back: {advice}")
        else:
            yield from _start(m)


def _investigate(c: Cluster) -> Iterator[NextStep]:
    if c.disputed:
        yield by_hand("replace and restart no member; name every host with --host, so that a majority can be compared")
        yield by_hand("otherwise save a snapshot of each member, and compare them with `runbook snapshot diff`")
    for found in to_investigate(c):
        m = found.member
        if found.log == KUBELET:
            yield NextStep(on(m.node, "journalctl", "-u", KUBELET, "-n", "50", "--no-pager"), "shows the kubelet's log")
        elif found.log:
            log = f'crictl ps -a -q {OWN} --name "^{found.log}$" | head -n 1 | xargs -r crictl logs --tail 200'
            yield NextStep(on(m.node, "sh", "-c", log), f"shows the log of {found.log} on {m.name}")
        yield by_hand(found.remedy)
        if m.learner and m.serves and c.sound:
            yield _promote(m, c.sound[0])
        elif m.exits and not m.kubelet_certificate:
            note = f"after that: starts the pods on {m.name} without the back-off"
            yield NextStep(on(m.node, "systemctl", "restart", KUBELET), note)


def _renew(c: Cluster) -> Iterator[NextStep]:
    """Never stop etcd: it reads its certificate for each new connection (``transport.TLSInfo``)."""
    expired = [m for m in c.members if m.expired]
    of_pods = [m for m in expired if set(m.expired) != {m.kubelet_certificate}]
    for m in of_pods:
        if authorities := [path for path in m.expired if posixpath.basename(path) == "ca.crt"]:
            yield by_hand(f"rotate {listed(authorities)} on {m.name}, and restart etcd there: kubeadm renews no CA")
        pki = posixpath.dirname(posixpath.dirname(m.node.paths.etcd_ca))
        yield NextStep(on(m.node, "kubeadm", "certs", "renew", "all", f"--cert-dir={pki}"))
    for m in expired:
        yield from services(m)
    for m in of_pods:
        stays = f"sleep 10 && {KUBELET_RUNS}" if KUBELET in m.stopped else KUBELET_RUNS
        wait = "; wait for it before the next host" if c.quorum and m is not of_pods[-1] else ""
        note = f"if the kubelet runs, restarts the API server and the controllers on {m.name}{wait}"
        yield NextStep(on(m.node, "sh", "-c", f"{stays} && {_stop(*PODS[1:])}"), note)


def _clear_alarm(c: Cluster) -> Iterator[NextStep]:
    if not c.sound:
        yield by_hand(NO_LOGIN)
        return
    first, patient = c.sound[0], "--command-timeout=10m"
    if c.alarms == ("NOSPACE",):  # a CORRUPT alarm, here of a member that is gone, forbids a compaction
        kept = [deletion for deletion in c.deletions if deletion.revision > c.compacted]
        revision = kept[0].revision - 1 if kept else first.revision
        if revision > c.compacted:
            note = f"drops old revisions{f', up to the deletion of {kept[0].target}' if kept else ''}"
            yield NextStep(_etcdctl(first, patient, "compact", "--physical", str(revision)), note)
        for m in (m for m in c.members if m.serves):
            if m.silent:
                yield by_hand(f"run `etcdctl defrag` on {m.name} too, if its disk has room for a second database")
            elif not m.room_to_defragment:
                yield by_hand(f"make room for a second database on {m.name}, then run `etcdctl defrag` there")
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
    staying = [m for m in c.voting if m.serves and m not in failed]
    if len(staying) > 1:
        others = ",".join(m.node.client_urls[0] for m in staying if m is not helper)
        revision = min((m.revision for m in staying if m.revision), default=0)
        hashes = (*helper.etcdctl, f"--endpoints={others}", "--command-timeout=2m", "endpoint", "hashkv")
        note = f"fails unless {names(staying)} still have the same data; then stop, and run triage again"
        yield NextStep(on(helper.node, "sh", "-c", SAME_HASH, *hashes, f"--rev={revision}"), note)
    for m in (m for m in failed if not m.silent):
        yield NextStep(on(m.node, "systemctl", "stop", KUBELET), f"keeps the pods of {m.name} from starting again")
        yield NextStep(on(m.node, "sh", "-c", _stop(*PODS)), f"stops the control plane on {m.name}")
    if waiting := held_back(c):
        yield from (step for m in waiting for step in _start(m))
        read = (*waiting[0].etcdctl, "get", "health", "--keys-only")
        yield NextStep(on(waiting[0].node, "sh", "-c", UNTIL_IT_WORKS, *read), "waits for the quorum")
    patient = ("sh", "-c", UNTIL_IT_WORKS) if waiting else ()  # etcd wants five seconds of a stable quorum
    for m in (m for m in failed if m.id):
        remove = (*helper.etcdctl, "member", "remove", f"{m.id:x}")
        yield NextStep(on(helper.node, *patient, *remove), f"removes {m.name} from etcd")
    if "CORRUPT" in c.alarms:
        yield NextStep(_etcdctl(helper, "alarm", "disarm"))
    m, join = failed[0], "`kubeadm join --control-plane`"
    if m.bare or (m.silent and not m.started):
        yield by_hand(f"to make {m.node.host} a control plane again, run `kubeadm reset` there, and then {join}")
    elif m.silent:
        yield by_hand(f"delete the node {m.name}, and add a new host with {join}")
    else:
        yield from _rejoin(m, helper, [one for one in c.members if one not in failed[1:]], patient)


def _rejoin(m: Member, helper: Member, members: list[Member], patient: tuple[str, ...]) -> Iterator[NextStep]:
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
    wanted = f"--initial-cluster={peers}"
    if m.config_file:
        manifest, wanted = m.config_file, f"initial-cluster: {peers}"
        keys = rf"initial-cluster: {escaped}\ninitial-cluster-state: existing"
        edit = f"/^initial-cluster-state:/d; s|^initial-cluster:.*|{keys}|"
    yield NextStep(on(m.node, "sed", "-i", edit, manifest), "makes etcd join the current members")
    check = on(m.node, "grep", "-F", "-A1", "-e", wanted, manifest)
    yield NextStep(check, "must show both flags; otherwise set them by hand")
    learner = ("member", "add", m.name, "--learner", f"--peer-urls={','.join(m.node.peer_urls)}")
    add = on(helper.node, *patient, *helper.etcdctl, *learner)
    yield NextStep(add, "a learner cannot cost the quorum; after `unhealthy cluster`, repeat this in five seconds")
    yield NextStep(on(m.node, "systemctl", "start", KUBELET), f"{m.name} gets the data from the leader")
    yield _promote(m, helper)


def _promote(m: Member, helper: Member) -> NextStep:
    command = on(helper.node, "sh", "-c", PROMOTE, m.node.peer_urls[0], *helper.etcdctl)
    return NextStep(command, f"makes {m.name} a voter as soon as it has caught up")


REPAIRS = {
    Kind.RESTART: _restart,
    Kind.RENEW: _renew,
    Kind.ALARM: _clear_alarm,
    Kind.REPLACE: _replace,
    Kind.INVESTIGATE: _investigate,
}
