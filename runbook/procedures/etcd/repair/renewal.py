"""The steps that renew certificates, and restart what uses them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.cluster import clients, repair_files
from runbook.cluster.commands import in_run, script
from runbook.model.repair import JOINING, Repair
from runbook.model.services import CLIENTS
from runbook.model.step import NOTHING, Action, Command, Probe, Step, Target
from runbook.procedures.etcd.repair import etcd, host, scripts
from runbook.procedures.etcd.repair.base import RepairStep
from runbook.procedures.etcd.repair.services import MendForRestore, MendManifest
from runbook.supervisors.registry import editors, supervisor

RECONNECTS = 30
"""Seconds in which a member with new certificates finds its peers, if they are there."""


def steps(entries: Sequence[tuple[int, Repair]], repairs: Sequence[Repair]) -> Iterator[Step]:
    """Return the steps of neighbouring renewals. ``repairs`` are all entries of the plan."""
    for first in (MendBeforeKey, RenewCertificates):  # with expired ones on its peers, no API server gets ready
        yield from (first(*entry) for entry in entries)
    # A newcomer's old data must not start: with another one's, it could form the old cluster again.
    joining = {later.target for later in repairs[entries[0][0] :] if later.verb in JOINING}
    started = [(at, repair) for at, repair in entries if not (repair.target in joining or repair.files_only)]
    for kind in (MendManifest, RestartClients):
        yield from (kind(*entry) for entry in started)


class MendBeforeKey(MendForRestore, id="MendBeforeKey"):
    """As :class:`MendForRestore`, only on a host whose etcd has lost a key: with its new one, it starts at once."""

    label = "Mend etcd's settings on {it}, if a key is lost"

    def hosts(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(n for n in super().hosts(nodes, workers) if n.plan.is_stacked)

    def do(self, n: Target) -> Sequence[Action]:
        return [host.without_key(n, one) for one in super().do(n)]

    def done(self, n: Target) -> Probe:
        return Probe(tuple(replace(one, ask=host.without_key(n, one.ask)) for one in super().done(n).questions))


class RenewCertificates(RepairStep, id="RenewCertificates"):
    """Sign the certificates of kubeadm again, and the kubelet's if it is due. The old files stay until `finish`."""

    label, changes_short = "Renew the certificates on {it}", "certificates, kubeconfigs"
    undo_short = "put valid old ones back"
    after = "the certificates were renewed; the old files are in the run's directory"
    after_undo = "the old certificates are back, except those that have expired"
    doing = "runbook was renewing the certificates"

    def do(self, n: Target) -> Sequence[Action]:
        words = (*repair_files.renewal_places(n), in_run(n, "old-certificates"), repair_files.kubelet_renewed(n))
        return [script(scripts.RENEW, *words, _etcds_settings(n), timeout=n.plan.timeouts.command), self.mark(n)]

    def done(self, n: Target) -> Probe:
        return self.marked(n)

    def undo(self, n: Target) -> Sequence[Action]:
        words = (in_run(n, "old-certificates"), self.marker(n))
        return [script(scripts.UNRENEW, *words, timeout=n.plan.timeouts.command)]

    def undone(self, n: Target) -> Probe:
        return self.marked(n, there=False)


def _etcds_settings(n: Target) -> str:
    """Only kubeadm's stacked etcd gets new keys."""
    if not n.plan.is_stacked:
        return ""
    (name,) = supervisor(n).config_files("etcd")
    return repair_files.config_file(n.plan, n.name) or f"{n.node.paths.manifests}/{name}"


class RestartClients(RepairStep, id="RestartClients"):
    """Restart the API server and the controllers, and the kubelet if its certificate is new.

    etcd keeps running: it reads its certificates for each new connection (``transport.TLSInfo``). With stacked etcd, a
    host without a write-ahead log is left alone.
    """

    label, changes_short, undo_short = "Restart the API server on {it}", "3 pods restart", "start it again"
    after = "the certificates were renewed, and what uses them was restarted if the member has data"
    after_alone = "the certificates were renewed, and the API server was restarted if the host has one"
    after_undo = "the manifests that the repair had removed are back"
    doing = "runbook was restarting the API server and the controllers"

    def do(self, n: Target) -> Sequence[Action]:
        clients_of, wakes = editors(n)[-1], [each.wake("etcd") for each in editors(n)]
        restart = [*clients_of.save_and_stop(*CLIENTS), clients_of.start(*CLIENTS)] if n.node.is_api_host else []
        if n.plan.is_stacked:
            return [
                *(host.with_data(n, one, otherwise="skip") for one in (*restart, *wakes, _await_api(n))),
                self.mark(n),
            ]
        if n.node.is_member:
            wakes[0] = host.with_data(n, wakes[0], otherwise="skip")
        if not restart:
            return [*wakes, self.mark(n)]
        note = script(scripts.NOTE_READY, _was_ready(n), *_ready(n), timeout=n.plan.timeouts.command)
        return [note, *restart, *wakes, _await_api(n), self.mark(n)]

    def done(self, n: Target) -> Probe:
        return self.marked(n)

    def clue(self, n: Target) -> Probe:
        return supervisor(n).log_tail("kube-apiserver") if n.node.is_api_host else NOTHING

    def undo(self, n: Target) -> Sequence[Action]:
        return editors(n)[-1].put_back(*CLIENTS) if n.node.is_api_host else []

    def undone(self, n: Target) -> Probe:
        return editors(n)[-1].are_back(*CLIENTS) if n.node.is_api_host else NOTHING


def _was_ready(n: Target) -> str:
    return in_run(n, "api-was-ready")


def _ready(n: Target) -> Sequence[str]:
    return clients.kubectl(n, "get", "--raw", "/readyz", timeout=5).words()


def _await_api(n: Target) -> Command:
    """Wait for the API server if it has an etcd. One that uses all members shows that itself, or has been ready."""
    wait = int(n.plan.timeouts.api_server)
    health, patience = clients.kubectl(n, "get", "--raw", "/readyz/etcd", timeout=5).words(), wait
    if n.plan.is_stacked:
        health, patience = (*etcd.etcdctl(n, 5), "endpoint", "health"), RECONNECTS
    words = (_was_ready(n), str(patience), str(wait), str(len(health)), *health, *_ready(n))
    return replace(script(scripts.AWAIT_API, *words, timeout=wait + patience + RECONNECTS), waits="the API server")
