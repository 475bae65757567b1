"""Work for a person: what a restore needs first, and what to look at where the evidence supports no way. Pure."""

from __future__ import annotations

from collections.abc import Iterator

from runbook.base.errors import NextStep
from runbook.base.text import listed
from runbook.checks.commands import ssh_command
from runbook.discovery.draft import PUT_BACK
from runbook.triage.decision import to_investigate
from runbook.triage.facts import ETCD, KUBELET, RUNTIME, Cluster, Member
from runbook.triage.host_state import OWN

END_POD = "crictl pods -q --namespace kube-system --label component=etcd | xargs -r crictl stopp"
"""A kubelet that cannot reach an API server never ends the pod of an old manifest, and the new pod waits for that."""
DROP_FORCE = 'sed -i --follow-symlinks "/^[ -]*force-new-cluster/d" "$0" && ! grep -i "^[^#]*force.new.cluster" "$0"'


def by_hand(work: str) -> NextStep:
    """Return a step that has no command."""
    return NextStep("", work)


def precautions(c: Cluster) -> Iterator[NextStep]:
    """Yield what comes before a restore: no etcd may start with a setting that destroys data."""
    for m in c.members:
        manifest = m.config_file or m.stray or f"{m.node.paths.manifests}/etcd.yaml"
        if m.forces_new_cluster:
            note = f"removes --force-new-cluster on {m.name}; if this fails, remove it by hand before you go on"
            yield NextStep(ssh_command(m.node, "sh", "-c", DROP_FORCE, manifest), note)
            if ETCD in m.stopped and RUNTIME not in m.stopped:
                yield NextStep(ssh_command(m.node, "sh", "-c", END_POD), "ends the pod that has the flag")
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
        yield NextStep(ssh_command(m.node, "sh", "-c", PUT_BACK, *words), f"puts etcd.yaml back on {m.name}")
    if missing := [f"{pod}.yaml" for pod in m.no_manifest if pod != ETCD or m.broken or m.bare]:
        yield by_hand(f"move {listed(missing)} back to {paths.manifests} on {m.name}")
    if m.kubelet_certificate:
        yield by_hand(f"renew the certificates first: the kubelet on {m.name} cannot start with its expired one")
    if RUNTIME in m.stopped:
        yield NextStep(ssh_command(m.node, "systemctl", "start", "containerd"), "with CRI-O, start crio instead")
    if KUBELET in m.stopped:
        yield NextStep(ssh_command(m.node, "systemctl", "start", KUBELET), f"the kubelet starts the pods on {m.name}")


def investigation(c: Cluster) -> Iterator[NextStep]:
    """Yield the commands that show the logs, and the remedies."""
    if c.disputed:
        yield by_hand("replace and restart no member; name every host with --host, so that a majority can be compared")
        yield by_hand("otherwise save a snapshot of each member, and compare them with `runbook snapshot diff`")
    for found in to_investigate(c):
        m = found.member
        if found.log == KUBELET:
            yield NextStep(
                ssh_command(m.node, "journalctl", "-u", KUBELET, "-n", "50", "--no-pager"), "shows the kubelet's log"
            )
        elif found.log:
            log = f'crictl ps -a -q {OWN} --name "^{found.log}$" | head -n 1 | xargs -r crictl logs --tail 200'
            yield NextStep(ssh_command(m.node, "sh", "-c", log), f"shows the log of {found.log} on {m.name}")
        yield by_hand(found.remedy)
        if m.exits and not m.kubelet_certificate:
            note = f"after that: starts the pods on {m.name} without the back-off"
            yield NextStep(ssh_command(m.node, "systemctl", "restart", KUBELET), note)
