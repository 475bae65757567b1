"""However short a quote gets, the screen has the name that the remedy needs, and one cause of four pods stands once."""

from runbook.base.layout import Screen
from runbook.model.services import COMPONENTS
from runbook.triage.decision import decide
from runbook.triage.situation import Situation
from runbook.triage.verdict import Answer, Saving
from tests.support.survey_cases import facts_of

FILLER = "rpc error: code = Unknown desc = " * 3


def shortest_verdict(error, pods):
    complaints = [{"service": pod, "line": f"{pod}-m1: {FILLER}{error}: {FILLER}"} for pod in pods]
    stopped = {pod: {"running": False} for pod in pods}
    host = {"kubelet": {"complaints": complaints}, "services": {"services": stopped}}
    situation = Situation.of(facts_of({"hosts": {"m1": host}}))
    return " ".join(Answer(situation, decide(situation), (), (), Screen.current(), Saving.QUOTES).verdict())


def test_the_sandbox_image_and_its_remedy_stand_once():
    verdict = shortest_verdict('failed to get sandbox image "mirror.example:5000/pause:3.0"', COMPONENTS)
    assert verdict.count("mirror.example:5000/pause:3.0") == 1
    assert verdict.count("/etc/containerd/config.toml") == 1


def test_a_file_outlasts_the_cut():
    error = "MountVolume.SetUp failed: hostPath type check failed: /etc/audit/policy.yaml is not a file"
    assert "/etc/audit/policy.yaml" in shortest_verdict(error, ["kube-scheduler"])
