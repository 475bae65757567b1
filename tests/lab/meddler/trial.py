"""One seed, from the boot of its lab to the verdict."""

import os
import sys
from pathlib import Path

from runbook.lab import Lab
from tests.lab.meddler import incidents
from tests.lab.meddler.acts import meddle
from tests.lab.meddler.cases import LAYOUTS, Case, InvocationMode
from tests.lab.meddler.judge import Verdict, has_discarded_writes_of_the_outage, judge
from tests.lab.meddler.responder import respond
from tests.lab.meddler.scene import Scene
from tests.support.patience import scale_seconds

THIS_BUILD = Path(sys.executable)


def run_trial(case: Case, home: Path, python: Path = THIS_BUILD) -> Verdict:
    """Each case has a new lab, whose boot costs less than one command. ``home`` keeps the commands' output."""
    name = f"meddler{os.getpid()}"
    try:
        lab = Lab.up(name, nodes=case.members, wait=scale_seconds(180), **LAYOUTS[case.layout])
        scene = Scene(case, lab, home, python)
        _play(scene)
    finally:
        Lab(name).down()
    return Verdict(judge(case, scene.record), scene.record.commands)


def _play(scene: Scene) -> None:
    with scene.client.watching():
        command = incidents.prepare(scene)
        with scene.held(scene.responder, command, scene.case.moment):
            meddle(scene)
        respond(scene)
    scene.close_record()
    if has_discarded_writes_of_the_outage(scene.case, scene.record):
        scene.type(scene.responder, ["finish", scene.own_run()], InvocationMode.PERSON)
