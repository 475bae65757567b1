"""One seed from the boot of its lab to the verdict."""

import os
import time
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from runbook.lab import Lab
from tests.lab.broken import eyes
from tests.lab.broken.generator import LAYOUTS, Incident, incident
from tests.lab.broken.judge import Outcome, Verdict, Write, judge
from tests.lab.broken.responder import Loop
from tests.lab.faults.triage.damage import do
from tests.lab.large_databases import enlarged
from tests.lab.repair_runs import furnished
from tests.support.driver.lab import LabDriver
from tests.support.patience import scale_seconds
from tests.support.waits import set_waits

DISK = "800m"
SETTLES = 3.0
"""Seconds after the last fault in which a leader without a majority steps down, and a new one is elected."""


def trial(seed: int, home: Path, limit: float = 600) -> tuple[Verdict, dict[str, Any]]:
    """Return the verdict, and what else is worth keeping. ``limit``: the seconds that one command may take."""
    case, name, began = incident(seed), f"broken{os.getpid()}", time.time()
    try:
        with pytest.MonkeyPatch.context() as patch:
            # The lab's kubelet notices a manifest at once.
            set_waits(patch, first_notice=3600.0)
            lab = Lab.up(name, nodes=case.nodes, disk=DISK, wait=scale_seconds(180), **LAYOUTS[case.layout])
            seen, story = _play(case, LabDriver(lab, home), limit)
    finally:
        Lab(name).down()
    commands = [f"{one.words} {one.ended - one.began:.0f} s" for one in seen.commands]
    return judge(seen), {
        "story": story,
        "commands": commands,
        "writes": len(seen.writes),
        "took": round(time.time() - began),
    }


def _play(case: Incident, responder: LabDriver, limit: float) -> tuple[Outcome, list[str]]:
    lab = enlarged(responder.lab)
    lab.fill(objects=40)
    furnished(responder)
    with eyes.writing(lab) as log:
        time.sleep(1)
        if case.compacted:
            do(responder, "compact m1")
        backup, logs = _backup(case, responder), []
        for fault in case.faults:
            time.sleep(1)  # so that the disks and the backup differ in age
            logs.append(eyes.logs(lab))
            do(responder, *fault.lines())
            if "diverge" in fault.kind.do:
                log.writes.append(Write("GOODVALUE", "m1", max(one.revision for one in log.writes), time.time()))
        time.sleep(SETTLES)
        before, broken, file = eyes.state(lab, 2), time.time(), responder.snapshot if backup else None
        files = eyes.data_files(lab)
        had, undamaged = eyes.values_in(files, file), eyes.undamaged(logs, eyes.logs(lab))
        physical = [fault for fault in case.faults if fault.kind.stage == "physical"]
        mistakes = [replace(one, hosts=(host,)) for one in case.faults if one.kind.named_as for host in one.hosts]
        restored = frozenset(host for one in case.faults if "restore-alone" in one.kind.do for host in one.hosts)
        loop = Loop(responder, physical, mistakes, backup, limit, restored)
        recommended = loop.follow()
    after, has = eyes.state(lab, scale_seconds(10)), eyes.values_in(eyes.in_place(eyes.data_files(lab), files), file)
    hosts, api_hosts = [host.name for host in lab.nodes], [host.name for host in lab.api_hosts]
    seen = (broken, log.writes, had, has, loop.losses, loop.commands, log.served, undamaged)
    return Outcome(hosts, before, after, recommended, *seen, api_hosts=api_hosts, refused=loop.refused), loop.story


def _backup(case: Incident, responder: LabDriver) -> str:
    """Return what the responder names with ``--snapshot``."""
    if not case.backup:
        return ""
    responder.lab.snapshot(responder.snapshot)
    if case.backup == "file":
        return str(responder.snapshot)
    (store := responder.home / "store").mkdir(mode=0o700)
    responder.runbook("snapshot", "push", responder.snapshot, f"file://{store}/", "--name=lab")
    return f"file://{store}/?latest=verified"
