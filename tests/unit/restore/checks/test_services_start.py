"""Which plans a problem of the survey blocks."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.plan.check import CheckList
from runbook.plan.file import load as planfile
from runbook.plan.step import RunInputs, Target
from runbook.restore.checks.preflight.services_start import ServicesStart
from runbook.restore.checks.runner import inspect
from tests.support import repair_plans
from tests.support.check_cases import read_case
from tests.support.fake.clock import FakeClock
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, healthy_answer
from tests.support.survey_cases import facts_of

CHECK = ServicesStart()
NO_POLICY = {"services": {"services": {"kube-apiserver": {"missing": [{"path": "/audit.yaml", "named_by": "--file"}]}}}}
WORDS = ["failed to run Kubelet: unable to load bootstrap kubeconfig"]
NO_CREDENTIALS = {"kubelet": {"daemon": {"state": "activating", "failure": "exit code 1", "last_words": WORDS}}}
BAD_CONFIG = {"kubelet": {"config_error": "line 3: a tab"}}


def severities(plan, trouble, inputs=RUN_INPUTS):
    if not CHECK.concerns(plan, plan.node("m3")):
        return []
    found = CHECK.judge_facts(plan, inputs, facts_of({"hosts": {"m3": trouble | {"certificates": None}}}))
    return [str(finding.severity) for finding in found if finding.host == "m3" and finding.do]


@pytest.mark.parametrize(
    ("repair", "trouble", "expected"),
    [
        *((f"{verb}: m3", NO_POLICY, ["blocks"]) for verb in ("restart", "replace", "renewCertificates")),
        *((repair, NO_POLICY, []) for repair in ("remove: m3", "fence: m3", "replace: m2", "clearAlarm: NOSPACE")),
        *((f"{verb}: m3", BAD_CONFIG, ["warns"]) for verb in ("fence", "remove")),
        ("replace: m3", BAD_CONFIG, ["blocks"]),
        ("fence: m3", NO_CREDENTIALS, []),
        ("restart: m3", NO_CREDENTIALS, ["blocks"]),
        ("renewCertificates: m3", NO_CREDENTIALS, []),
        ("restart: m3", {"kubelet": {"daemon": {"state": "inactive"}}}, []),
    ],
)
def test_a_repair_is_blocked_only_by_what_it_needs_and_does_not_cure(repair, trouble, expected):
    plan, _ = planfile.read(repair_plans.text(repair).encode(), Path("plan.yaml"), repairs=True)
    assert severities(plan, trouble) == expected


def test_what_blocks_a_restore_only_warns_before_its_rollback():
    assert severities(PLAN, NO_POLICY) == ["blocks"]
    assert severities(PLAN, NO_POLICY, RunInputs(generation=replace(RUN_INPUTS.generation, number=1))) == ["warns"]


@pytest.mark.parametrize("fenced", [False, True])
def test_a_refused_flag_blocks_once_and_a_doubt_warns(fenced):
    def host_with(**etcd):
        return {"services": {"fenced": fenced, "services": {"etcd": etcd}}}

    assert severities(PLAN, host_with(flag_error="flag provided but not defined: -oops")) == ["blocks"]
    assert severities(PLAN, host_with(flag_doubts=["--oops"])) == ["warns"]


def test_the_preview_shows_all_that_is_asked():
    case, _ = read_case(Path(__file__).parent / "cases" / "services-start" / "wrong-flag.yaml")
    target, sent = Target(PLAN, RUN_INPUTS, PLAN.node("m2")), []

    class Hosts:
        def ask(self, asks):
            sent.extend(asks["m2"])
            return {"m2": [case.change(target, command, healthy_answer(target, command)) for command in asks["m2"]]}

    inspect(CheckList("", (CHECK,)), PLAN, RUN_INPUTS, Hosts(), [target], FakeClock())
    assert not case.unused
    assert {command.argv[:3] for command in sent} <= {command.argv[:3] for command in CHECK.all_host_commands(target)}
