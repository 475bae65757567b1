"""The faults of a game day. Each is of a kind that tests/lab/faults covers, and each can be repaired from the desk."""

import contextlib
import json
import os
import random
import signal
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from runbook.base.shell import load
from runbook.drill.game_day.desk import DESK, RUN_COMMAND
from runbook.lab import Lab
from runbook.lab.errors import LabError
from runbook.lab.fill import connect_etcd
from runbook.operate.registry import RESTORE
from runbook.plan.events import Event
from runbook.plan.step import Effect

DAMAGE_SCRIPT = load(__file__, "damage", "game_day.DAMAGE")
CALM_SECONDS = (10.0, 40.0)
"""The least and the most seconds before the fault."""


@dataclass(frozen=True)
class Fault:
    """A fault that a game day can cause.

    ``cause`` runs in the lab's network. It gets a majority of the nodes if ``hits_majority`` is set, and otherwise all.
    """

    id: str
    what: str
    remedy: str
    cause: Callable[[Lab, Sequence[str]], None]
    hits_majority: bool = False


@dataclass(frozen=True)
class Scenario:
    """All that a seed decides. ``calm_seconds`` is in seconds."""

    seed: int
    fault: Fault
    nodes: tuple[str, ...]
    calm_seconds: float


def _damage(*steps: str) -> Callable[[Lab, Sequence[str]], None]:
    def cause(lab: Lab, nodes: Sequence[str]) -> None:
        for step in steps:
            for node in nodes:
                lab.exec(node, ["sh", "-c", DAMAGE_SCRIPT, "sh", step], check=True)

    return cause


def _cut_power(lab: Lab, nodes: Sequence[str]) -> None:
    for node in nodes:
        lab.crash(node)


def _cut_links(lab: Lab, nodes: Sequence[str]) -> None:
    for node in nodes:
        lab.unplug(node)


def _raise_alarm(lab: Lab, nodes: Sequence[str]) -> None:
    for node in nodes:
        with contextlib.closing(connect_etcd(lab, lab.host(node))) as etcd:
            member = etcd.call("/v3/maintenance/status", {})["header"]["member_id"]
            etcd.call("/v3/maintenance/alarm", {"action": "ACTIVATE", "memberID": member, "alarm": "NOSPACE"})


def _kill_a_restore(lab: Lab, _: Sequence[str]) -> None:
    swapped = {"event": Event.END, "step": RESTORE.effects[Effect.REPLACES_DATA]}.items()
    null = subprocess.DEVNULL
    with lab.popen(DESK, RUN_COMMAND, stdin=null, stdout=subprocess.PIPE, stderr=null) as process:
        if not any(swapped <= json.loads(line).items() for line in process.stdout or ()):
            raise LabError("the restore ended before the swap")
        os.killpg(process.pid, signal.SIGKILL)


_RESTORE_REMEDY = "Restore the snapshot: `runbook run plan.yaml`. The writes since the snapshot are lost."
FAULTS = (
    Fault("data-missing", "etcd's data was deleted", _RESTORE_REMEDY, _damage("stop", "remove", "start")),
    Fault("data-damaged", "etcd's files were overwritten", _RESTORE_REMEDY, _damage("stop", "overwrite", "start")),
    Fault("power-cut", "the power failed", "`game boot NODE`. No restore is needed.", _cut_power, hits_majority=True),
    Fault(
        "link-down",
        "the network link failed",
        "`game plug NODE`. No restore is needed.",
        _cut_links,
        hits_majority=True,
    ),
    Fault("alarm", "etcd raised a NOSPACE alarm", "`etcdctl alarm disarm`. No restore is needed.", _raise_alarm),
    Fault(
        "static-pod",
        "the API server's manifest named a missing certificate",
        "Correct --tls-cert-file in kube-apiserver.yaml. A restore does not help.",
        _damage("misdirect"),
    ),
    Fault(
        "restore-killed",
        "a colleague's needless restore was killed during the swap",
        "`runbook rollback` keeps all writes. `runbook resume` loses those since the snapshot.",
        _kill_a_restore,
    ),
)


def choose_scenario(seed: int, nodes: Sequence[str]) -> Scenario:
    """Return the same scenario for the same seed and nodes."""
    dice = random.Random(seed)  # noqa: S311 - must be repeatable
    fault = dice.choice(FAULTS)
    calm = dice.uniform(*CALM_SECONDS)
    hit = dice.sample(nodes, len(nodes) // 2 + 1) if fault.hits_majority else nodes
    return Scenario(seed, fault, tuple(sorted(hit)), calm)
