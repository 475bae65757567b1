"""Which hosts may be fenced, and what is said of an address that stays."""

from dataclasses import replace

import pytest

from runbook.control_plane.checks.facts.cluster import STATUS
from runbook.control_plane.checks.facts.host import API_URLS, CONFIG
from runbook.plan.step import Result, RunInputs, Target
from runbook.repair.checks.fences import FENCE_ANSWERS, HELD_ADDRESSES, FencedAddress, FenceSafe
from runbook.restore.checks.verify.workloads import Secrets
from tests.support.check_facts import survey_answers
from tests.support.healthy_cluster import NODES, manifest, manifests_output
from tests.support.member_listings import listing
from tests.support.repair_plans import plan
from tests.support.repair_quorum import status

YES, NO, FAILS = Result(0, "found"), Result(0), Result(1)
WIPED, STOPPED = ((FAILS, FAILS, log, NO, FAILS) for log in (NO, YES))
API_MANIFEST = Result(0, manifests_output({"kube-apiserver.yaml": manifest(NODES[0], "kube-apiserver")}))
MUTE, MUTE_BUT_READY = ((FAILS, API_MANIFEST, YES, YES, api) for api in (FAILS, YES))


def member(own: int, *, of=(1, 2, 3), down=(), config=YES, workloads=YES, leader=1) -> tuple[Result, ...]:
    everyone = status(*(n for n in of if n not in down), leader=leader)
    return status(own, leader=leader), FAILS, YES, YES, YES, Result(0, listing(*of)), everyone, config, workloads


EMPTY = member(1, of=[1], config=NO, workloads=NO)
CASES = {
    "empty, alone in the plan": ("m1", [EMPTY], "ok"),
    "two wiped, one expired": ("m1 m2", [EMPTY, WIPED, MUTE], "ok"),
    "empty, with a client's Deployment": ("m1", [member(1, of=[1], config=NO), WIPED, STOPPED], "warns"),
    "one of three": ("m1", [member(1), member(2), member(3)], "warns"),
    "two of three": ("m1 m2", [member(1), member(2), member(3)], "blocks"),
    "two of three, without kubeadm": ("m1 m2", [member(number, config=NO) for number in (1, 2, 3)], "blocks"),
    "one of the last two": ("m1", [member(1, down=[3]), member(2, down=[3]), STOPPED], "blocks"),
    "the only member": ("m1", [member(1, of=[1])], "blocks"),
    "the only member, beside an old disk": ("m1", [member(1, of=[1]), STOPPED], "blocks"),
    "restored alone": ("m1", [member(1, of=[1]), member(2, down=[1]), member(3, down=[1])], "warns"),
    "the majority, beside one that was restored with the same IDs": (
        "m2 m3",
        [member(1, of=[1]), *(member(number, down=[1], leader=2) for number in (2, 3))],
        "warns",
    ),
    "the survivor": ("m3", [EMPTY, WIPED, member(3, leader=0)], "blocks"),
    "the stopped survivor": ("m3", [EMPTY, WIPED, STOPPED], "blocks"),
    "empty, and only open to its API server": ("m1", [MUTE_BUT_READY + EMPTY[5:], WIPED, STOPPED], "ok"),
    "real, and only open to its API server": ("m1", [MUTE_BUT_READY + member(1)[5:], member(2), STOPPED], "blocks"),
    "a wrong certificate in the plan": ("m1 m2", [MUTE_BUT_READY] * 3, "blocks"),
}


@pytest.mark.parametrize(("fenced", "hosts", "severity"), CASES.values(), ids=CASES)
def test_only_wrong_data_is_fenced(fenced: str, hosts: list, severity: str) -> None:
    planned = plan("; ".join(f"fence: {name}" for name in fenced.split()), len(hosts))
    answers = {f"m{number}": host for number, host in enumerate(hosts, 1)}
    reported_findings = FenceSafe().judge(
        planned, RunInputs(), survey_answers(planned, answers, STATUS, CONFIG, *[FENCE_ANSWERS] * 7)
    )
    assert {finding.host: finding.severity for finding in reported_findings} == dict.fromkeys(fenced.split(), severity)


def test_an_address_that_stays_is_named_with_its_command() -> None:
    planned = plan("fence: m1")
    answers = survey_answers(planned, {"m1": (NO, Result(0, "10.0.1.99/32 eth0\n"))}, API_URLS, HELD_ADDRESSES)
    (finding,) = FencedAddress().judge(planned, RunInputs(), answers)
    assert finding.severity == "warns"
    assert "ip address del 10.0.1.99/32 dev eth0" in finding.do


def test_the_plans_secrets_are_not_read_on_a_fenced_host() -> None:
    planned = plan("fence: m1")
    planned = replace(planned, verify=replace(planned.verify, secrets=("default/known",)))
    assert [node.name for node in planned.nodes if Secrets().host_commands(Target(planned, RunInputs(), node))] == [
        "m2",
        "m3",
    ]
