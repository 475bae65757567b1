"""Commands of this program, for a person to type."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from runbook.base.errors import NextStep, command
from runbook.model.login_options import LoginOptions, as_options
from runbook.model.plan import Cluster, Node, Paths, Plan, RestorePlan, Ssh, Timeouts, Tools, Verify, Worker
from runbook.model.services import API_SERVER
from runbook.model.step import RunInputs

if TYPE_CHECKING:
    from runbook.model.plan import Node


SURVIVORS = "survivors.yaml"
"""The plan for the nodes that are left when most control planes are gone for good."""


def adoption(place: Node | Worker, run: str, workspace: str = "", *, without: str = "") -> str:
    """Return the command that takes a run over through this host, with the plan's login.

    ``workspace`` is the parent of the run's directories on its hosts, if known; the default is the plan's. ``without``
    is an option to leave out.
    """
    workspace = workspace or place.paths.workspace
    login, unusual = _login(place), workspace if workspace != Paths().workspace else ""
    options = {"--host": login["--host"], "--run": run, **login, "--workspace": unusual}
    return command(("runbook", "adopt"), options | {without: ""})


def on_survivors(plan: Plan, nodes: Sequence[Node]) -> tuple[NextStep, ...]:
    """Return how to restore on these nodes alone, if most control planes are gone for good."""
    source, here = plan.restore.snapshot, plan.restore.snapshot.node in (None, *(n.name for n in nodes))
    relative = f"{source.base.path}?{source.source.partition('?')[2]}" if source.base else str(source.path)
    snapshot = source.source if "://" in source.source else relative  # it was relative to the plan's directory
    login = {
        **_login(nodes[0]),
        "--snapshot": snapshot if here else "SNAPSHOT",
        "--tools": str(plan.tools.upload or ""),
        "-o": SURVIVORS,
    }
    hosts = [word for node in (*nodes, *plan.api_only) for word in ("--host", _login(node)["--host"])]
    write = command(("runbook", "init", *hosts), login | {"--host": ""})
    names = ", ".join(node.name for node in nodes)
    file = plan.runs_as.unit_of(API_SERVER) or "kube-apiserver.yaml"
    unlist = NextStep(f"on each API server's host, leave only {names} in --etcd-servers of {file}")
    return (
        *([] if plan.is_stacked else [unlist]),
        NextStep(write, f"restores {names} alone; the dead hosts must never start again with their old disks"),
        *_unnamed(plan.restore),
        NextStep(f"runbook run {SURVIVORS}"),
        NextStep("etcdctl member add NAME --learner --peer-urls URL", "for each new member, once the cluster works")
        if not plan.is_stacked
        else NextStep("kubeadm join --control-plane", "on each new control plane, once the restored cluster works"),
    )


def keys_to_copy(plan: RestorePlan) -> list[str]:
    """Return the plan's keys that differ from their defaults, and that `init` cannot know."""
    source, cluster, usual = plan.snapshot.base or plan.snapshot, plan.cluster, Cluster()
    differs = {
        "metadata.ticket": plan.ticket,
        "spec.snapshot.sha256": source.sha256,
        "spec.snapshot.allowMissingTrailer": source.allow_missing_trailer,
        "spec.snapshot.store.endpoint": source.store and source.store.endpoint,
        "spec.snapshot.store.region": source.store and source.store.region,
        "spec.snapshot.identityFile": source.identity_file,
        "spec.snapshot.require": source.signed_by,
        "spec.snapshot.signedBy": source.signed_by,
        "spec.cluster.token": cluster.token != usual.token,
        "spec.cluster.bumpRevision": cluster.bump_revision != usual.bump_revision,
        "spec.cluster.markCompacted": cluster.mark_compacted != usual.mark_compacted,
        "spec.workers": plan.workers,
        "spec.ssh.sudo": any(n.ssh.sudo != Ssh().sudo for n in plan.nodes),
        "spec.ssh.connectTimeout": len({n.ssh.connect_timeout for n in plan.nodes}) > 1,
        "spec.tools": replace(plan.tools, upload=None) != Tools(),
        "spec.paths.workspace": any(n.paths.workspace != Paths().workspace for n in plan.nodes),
        "spec.restore.owner": plan.owner != RestorePlan.owner,
        "spec.timeouts": plan.timeouts != Timeouts(),
        "spec.verify": plan.verify != Verify(),
        "spec.notify": plan.notify,
    }
    return [key for key, value in differs.items() if value]


def _unnamed(plan: RestorePlan) -> Sequence[NextStep]:
    """Return how to add the settings for which `init` has no options."""
    keys = keys_to_copy(plan)
    same = "; the sha256 only if you restore the same snapshot" if plan.snapshot.sha256 else ""
    return (NextStep(f"$EDITOR {SURVIVORS}", f"copy from {plan.file}: {', '.join(keys)}{same}"),) if keys else ()


def _login(place: Node | Worker) -> dict[str, str]:
    """Return the options of `init` and `adopt` for this host, with the plan's login."""
    ssh, host = place.ssh, place.host
    if ssh.port not in (0, 22):
        host = f"[{host}]:{ssh.port}" if ":" in host else f"{host}:{ssh.port}"
    given = LoginOptions.of(ssh).in_plan() | {"knownHostsFile": str(ssh.known_hosts_file)}
    return {"--host": f"{ssh.user}@{host}", **as_options(given)}


def typed(plan: Plan, bound: RunInputs) -> str:
    """Return the plan file and a ``--without`` for each absent node, as part of a command line."""
    return shlex.join([str(plan.file), *(word for name in bound.absent for word in ("--without", name))])


def again(verb: str, run: str, without: Sequence[str] = (), *options: str) -> str:
    """Return the same command, to be typed again. Empty ``options`` are left out."""
    left_out = (word for name in without for word in ("--without", name))
    return shlex.join(["runbook", verb, run, *left_out, *(o for o in options if o)])
