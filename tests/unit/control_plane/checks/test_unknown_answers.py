"""A guard blocks without an answer, but a dead cluster stays restorable."""

import json
from dataclasses import replace

import pytest

from runbook.control_plane.checks.unknown_answers import report_unknown
from runbook.hosts.programs import member_database, outside_members
from runbook.operate.advice.ignored_checks import why_not_ignorable
from runbook.plan.file.builder import naming_timeout_option
from runbook.plan.finding import UNKNOWN_ANSWER
from runbook.plan.generation import OLD_DATA, Generation
from runbook.plan.step import Result, Target
from runbook.plan.unknown_answer import UnknownAnswer
from runbook.restore.checks.preflight.host_locks import RUNNING_JOBS_SCRIPT
from runbook.restore.checks.preflight.newest_data import ca_question
from runbook.restore.checks.preflight.unlisted_members import Peers
from tests.support.check_cases import command_names
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, change_answer, findings, fixed_answer, plain_argv
from tests.support.unlisted_members import M4

ROLLBACK = Generation(1, OLD_DATA, previous_status="complete", token="t", source_host="m1")
TIMES_OUT = fixed_answer(code=124)
ALL_KNOW_M4 = change_answer(member_database.NAMED, fixed_answer(f"{json.dumps(M4)}\n"), on="")
NOBODY_CAN_ASK = change_answer(outside_members.ASK_SCRIPT, TIMES_OUT, on="")


def list_blocking(found):
    return [finding for finding in found if finding.is_blocking]


def list_peer_findings(found):
    return [finding for finding in found if finding.check == "Peers"]


def test_an_unknown_answer_is_neither_true_nor_false():
    with pytest.raises(TypeError):
        bool(UnknownAnswer("m1", Result(124)))


def test_a_peer_that_no_host_could_ask_blocks_and_is_not_called_silent():
    (finding,) = list_peer_findings(findings(ALL_KNOW_M4, NOBODY_CAN_ASK))
    assert finding.is_blocking
    assert not finding.is_ignorable
    assert "it is unknown whether" in finding.saw
    assert "spec.timeouts.command: 300s" in finding.do
    assert "--command-timeout 300s" in finding.for_triage.instead


def test_a_command_that_has_the_option_advises_the_option():
    plan = naming_timeout_option(PLAN)
    finding = report_unknown(Peers(), plan, RUN_INPUTS, UnknownAnswer("m1", Result(124)))
    assert finding.do.startswith("type this command again with --command-timeout 300s")


def test_a_failure_is_named_and_needs_no_longer_timeout():
    fails = change_answer(outside_members.ASK_SCRIPT, fixed_answer(code=70, err="etcdctl failed on the host"), on="")
    (finding,) = list_blocking(findings(ALL_KNOW_M4, fails))
    assert finding.saw.endswith("etcdctl failed on the host")
    assert "timeouts" not in finding.do


@pytest.mark.slow
@pytest.mark.parametrize(
    "slow",
    [pytest.param((), id="all hosts have finished"), pytest.param(("m1", "m2"), id="only one host has finished")],
)
def test_a_peer_that_is_switched_off_only_warns_if_one_host_has_finished_asking(slow):
    changes = [change_answer(outside_members.ASK_SCRIPT, TIMES_OUT, on=host) for host in slow]
    reported_findings = findings(ALL_KNOW_M4, *changes)
    assert not list_blocking(reported_findings)
    assert any("does not answer" in finding.saw for finding in list_peer_findings(reported_findings))


@pytest.mark.slow
@pytest.mark.parametrize(
    "question",
    [
        pytest.param("etcdctl member list -w json", id="the members"),
        pytest.param("kubectl get --raw /api/v1/nodes", id="the nodes"),
    ],
)
def test_one_hosts_answer_about_the_cluster_is_enough(question):
    def time_out_on(*hosts):
        return lambda target, command, result: (
            Result(124) if target.name in hosts and question in command_names(command) else result
        )

    assert not list_blocking(findings(time_out_on("m1", "m2")))
    assert list_blocking(findings(time_out_on("m1", "m2", "m3")))


def test_old_data_that_cannot_be_read_only_warns():
    reported_findings = findings(change_answer(member_database.NAMED, TIMES_OUT, on=""))
    assert not list_blocking(reported_findings)
    warned_hosts = [finding.host for finding in list_peer_findings(reported_findings) if finding.severity == "warns"]
    assert warned_hosts == ["m1", "m2", "m3"]


@pytest.mark.slow
@pytest.mark.parametrize(
    "inputs",
    [
        pytest.param(replace(RUN_INPUTS, generation=ROLLBACK), id="rollback"),
        pytest.param(replace(RUN_INPUTS, was_revived=True), id="outage"),
    ],
)
def test_a_rollback_and_an_outage_get_no_new_refusal(inputs):
    slow_jobs = change_answer(RUNNING_JOBS_SCRIPT, TIMES_OUT, on="")
    reported_findings = findings(ALL_KNOW_M4, NOBODY_CAN_ASK, slow_jobs, inputs=inputs)
    unknown = [finding for finding in reported_findings if finding.has_mark(UNKNOWN_ANSWER)]
    assert {finding.check for finding in unknown} == {"Peers", "OtherJobs"}
    assert not list_blocking(unknown)


@pytest.mark.parametrize(
    ("check", "question"),
    [
        pytest.param("Pods", "crictl ps -a -o json", id="the list of containers"),
        pytest.param("NoSecondCluster", "manifests.READ", id="the manifests"),
    ],
)
def test_a_plain_error_of_a_local_command_is_not_verified(check, question):
    def fail_on_m2(target, command, result):
        is_asked = target.name == "m2" and question in command_names(command)
        return Result(1, err="out of memory") if is_asked else result

    (finding,) = [finding for finding in list_blocking(findings(fail_on_m2, group="verify")) if finding.check == check]
    assert finding.host == "m2"
    assert "it is unknown whether" in finding.saw
    assert "out of memory" in finding.saw


MEMBER_LIST = "etcdctl member list -w json"
UNRECOGNISED = Result(1, err="Error: something new")


def fail_everywhere(question, failure):
    return lambda _, command, result: failure if question in command_names(command) else result


@pytest.mark.slow
def test_an_unrecognised_result_blocks_until_its_guards_are_ignored():
    change = fail_everywhere(MEMBER_LIST, UNRECOGNISED)
    references = {finding.reference for finding in list_blocking(findings(change))}
    assert "members" in references
    assert not any(map(why_not_ignorable, references))
    assert not list_blocking(findings(change, inputs=RUN_INPUTS.ignoring(sorted(references))))


def test_a_crash_cannot_be_ignored_and_is_named_by_its_reason():
    crash = Result(2, err="fatal error: out of memory\n\nnet/http: timeout, EOF\ngs 0x0")
    found = findings(fail_everywhere(MEMBER_LIST, crash), inputs=RUN_INPUTS.ignoring(["members"]))
    refusals = [finding for finding in list_blocking(found) if finding.check == "Members"]
    assert refusals
    assert all("fatal error: out of memory" in finding.saw for finding in refusals)


def format_etcdctl_failure(result):
    return f"failed {result.code} {result.err}\n"


def test_an_unrecognised_error_does_not_show_that_a_peer_is_down():
    odd = change_answer(outside_members.ASK_SCRIPT, fixed_answer(format_etcdctl_failure(UNRECOGNISED)), on="")
    (finding,) = list_blocking(findings(ALL_KNOW_M4, odd))
    assert finding.reference == "peers"
    assert finding.is_ignorable


@pytest.mark.slow
@pytest.mark.parametrize(
    "failure",
    [
        pytest.param(Result(1, err="dial tcp 10.0.1.10:2379: connect: connection refused"), id="refused"),
        pytest.param(Result(1, err="dial tcp 10.0.1.10:2379: connect: no route to host"), id="no route"),
        pytest.param(Result(128, err="Error: open /pki/ca.crt: no such file or directory"), id="no certificate"),
        pytest.param(Result(127, err="not found"), id="not installed"),
        pytest.param(Result(126, err="sh: 1: exec: Exec format error"), id="of another architecture"),
    ],
)
def test_no_guard_refuses_a_dead_cluster(failure):
    def fail_clients(_, command, result):
        return failure if plain_argv(command)[0] in ("etcdctl", "kubectl") else result

    assert not [finding for finding in findings(fail_clients) if finding.has_mark(UNKNOWN_ANSWER)]


@pytest.mark.slow
@pytest.mark.parametrize("code", [pytest.param(1, id="a usual exit code"), pytest.param(42, id="an unknown exit code")])
def test_an_unrecognised_result_of_the_search_for_jobs_is_reported_once_and_can_be_ignored(code):
    (finding,) = list_blocking(
        findings(change_answer(RUNNING_JOBS_SCRIPT, fixed_answer(code=code, err="odd"), on="m2"))
    )
    assert finding.is_ignorable


def test_an_unrecognised_result_does_not_hide_a_timeout_of_the_search_for_peers():
    odd = change_answer(outside_members.ASK_SCRIPT, fixed_answer(code=42), on="")
    slow = change_answer(outside_members.LISTS_SCRIPT, TIMES_OUT, on="")
    found = findings(ALL_KNOW_M4, odd, slow, inputs=RUN_INPUTS.ignoring(["peers"]))
    assert list_blocking(list_peer_findings(found))


@pytest.mark.parametrize(
    ("result", "is_answer"),
    [
        pytest.param(Result(2, err="sed: can't read ca.crt: No such file or directory"), True, id="missing"),
        pytest.param(Result(1, err="sed: ca.crt: No such file or directory"), True, id="missing, with BusyBox"),
        pytest.param(Result(1, err="sed: memory exhausted"), False, id="no memory"),
    ],
)
def test_only_a_missing_file_shows_that_a_host_has_no_ca(result, is_answer):
    question = ca_question(Target(PLAN, RUN_INPUTS, PLAN.nodes[0]))
    assert question.answers.include(result.code, result.err) is is_answer


def test_an_etcdctl_that_is_too_old_is_left_to_the_checks_of_the_tools():
    def fail_etcdctl(_, command, result):
        too_old = Result(1, "Incorrect Usage.\n", "flag provided but not defined: -cacert")
        return too_old if plain_argv(command)[0] == "etcdctl" else result

    assert not [finding for finding in findings(fail_etcdctl) if finding.has_mark(UNKNOWN_ANSWER)]
