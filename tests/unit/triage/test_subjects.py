"""However short a quote gets, the screen has the name that the remedy needs, and one cause of four pods stands once."""

from runbook.base.layout import Screen
from runbook.plan.services import COMPONENTS
from runbook.triage.decision import decide
from runbook.triage.situation import Situation
from runbook.triage.verdict import Brevity, VerdictScreen
from tests.support.survey_cases import facts_of

FILLER = "rpc error: code = Unknown desc = " * 3


def shortest_verdict(host):
    situation = Situation.from_facts(facts_of({"hosts": {"m1": host}}))
    return " ".join(VerdictScreen(situation, decide(situation), (), (), Screen.current(), Brevity.QUOTES).verdict())


def test_the_sandbox_image_and_its_remedy_stand_once():
    error = f'{FILLER}failed to get sandbox image "mirror.example:5000/pause:3.0": {FILLER}'
    complaints = [{"service": pod, "line": f"{pod}-m1: {error}"} for pod in COMPONENTS]
    stopped = {pod: {"running": False} for pod in COMPONENTS}
    verdict = shortest_verdict({"kubelet": {"complaints": complaints}, "services": {"services": stopped}})
    assert verdict.count("mirror.example:5000/pause:3.0") == 1
    assert verdict.count("/etc/containerd/config.toml") == 1


def test_a_shortened_log_line_keeps_the_name_of_the_flag():
    scheduler = {"running": False, "exit": {"code": 1, "fatal": [f"{FILLER}unknown flag: --old-option {FILLER}"]}}
    verdict = shortest_verdict({"services": {"services": {"kube-scheduler": scheduler}}})
    assert "--old-option" in verdict
    assert FILLER not in verdict
