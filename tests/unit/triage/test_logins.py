"""A host that refuses the login is not down, and under sudo the user's keys and runs are not root's."""

import os
import pwd
import shlex
from types import SimpleNamespace

import pytest

from runbook.base import invocation
from runbook.base.errors import UsageError
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.etcd import Advice, MemberDataState
from runbook.control_plane.facts.records.setup import HostSetup
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.operate.selection import run_selection
from runbook.plan.trouble import HostFailure, HostFailureCause
from runbook.triage.plan_writing import failed_logins
from tests.support.driver.in_process import pretend_typed
from tests.support.triage_reports import check_report
from tests.unit.triage.sketches import changed, cluster, report


def unread(states, cause=HostFailureCause.LOGIN_REFUSED):
    return [
        HostFacts(member.node, setup=HostSetup("no", HostFailure("no", cause)))
        for member in cluster(states).members
        if member.is_silent
    ]


def triage(states, cause=HostFailureCause.LOGIN_REFUSED):
    logins = tuple(
        (s.place.host, advice) for s in unread(states, cause) if (advice := failed_logins.advise_on_login(s))
    )
    return report(cluster(states, failed_logins=logins, snapshot=SnapshotCandidate("file:///etcd.db")))


@pytest.mark.parametrize(
    "cause", [HostFailureCause.LOGIN_REFUSED, HostFailureCause.SUDO_REFUSED, HostFailureCause.KEY_UNKNOWN]
)
@pytest.mark.parametrize("states", ["wiped silent silent", "wiped wiped silent", "waits silent silent", "up up silent"])
def test_nothing_is_restarted_or_restored_for_a_failed_login(states, cause):
    triage_result = triage(states, cause)
    assert {fault.id for fault in triage_result.situation.faults} - {"data-missing"} == {"login-refused"}
    assert triage_result.ways[0].id is Cure.INVESTIGATE
    check_report(triage_result)


def test_a_survivor_is_not_restored_past_a_host_that_refuses_the_login():
    assert triage("waits wiped wiped wiped silent").ways[0].id is Cure.INVESTIGATE


def test_a_dead_host_is_no_failed_login():
    assert [fault.id for fault in triage("up up silent", HostFailureCause.UNREACHABLE).situation.faults] == [
        "host-silent"
    ]


def test_a_member_that_serves_is_no_fault_without_a_login():
    assert triage("up up no-ssh").ways[0].id is Cure.NOTHING


@pytest.mark.parametrize(("more", "is_counted"), [({}, True), ({"roster": ()}, False)])
def test_a_quorum_is_counted_only_from_a_member_list(more, is_counted):
    assert ("1 of 1" in report(cluster("bad-flag", **more)).text(explain=True)) == is_counted
    assert ("2 members" in report(cluster("bad-flag bad-flag", **more)).text()) == is_counted


def test_a_failed_login_is_said_once_and_no_salvage_is_offered_past_it():
    (host,) = unread("wiped silent")
    cluster_facts = cluster(
        "wiped silent", failed_logins=((host.place.host, Advice("login-refused", "no key", "name one")),)
    )
    text = report(
        changed(changed(cluster_facts, data=MemberDataState.DAMAGED), 1, why="no key; check the login")
    ).text()
    assert (text.count("no key"), "salvage" in text) == (1, False)


@pytest.fixture
def _under_sudo(monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setenv("SUDO_USER", "ops")
    monkeypatch.setattr(invocation, "_start", "sudo runbook")
    monkeypatch.setattr(invocation, "_is_repeated", True)


@pytest.mark.usefixtures("_under_sudo")
def test_a_login_that_fails_under_sudo_is_tried_without():
    pretend_typed("triage", "--host", "ops@cp1")
    error = failed_logins.no_host_read_error(unread("silent"))
    words = shlex.split(invocation.command_to_type(error.next[0].command))
    assert ("sudo" in words, words[-3:]) == (False, ["triage", "--host", "ops@cp1"])


@pytest.mark.usefixtures("_under_sudo")
@pytest.mark.parametrize("name", [None, "prod"])
def test_under_sudo_the_users_run_is_named_and_no_new_one_is_offered(name, tmp_path, monkeypatch):
    (tmp_path / "ops/.local/state/runbook/runs/prod-20260409t140000z-1a2b").mkdir(parents=True)
    monkeypatch.setattr(pwd, "getpwnam", lambda user: SimpleNamespace(pw_dir=tmp_path / user))
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "root"))
    pretend_typed("resume", *filter(None, [name]))
    with pytest.raises(UsageError) as error:
        run_selection.select_run(name, "resume")
    words = shlex.split(invocation.command_to_type(error.value.next[0].command))
    assert ("sudo" in words, words[-1]) == (False, name or "resume")
    assert "run" not in [step.verb for step in error.value.next]
