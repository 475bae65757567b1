"""A command waits once for a hung member, and a remembered silence never hides a cluster that has come back."""

import os
import subprocess
from dataclasses import replace

import pytest

from runbook.control_plane.checks.silent_servers import BRIEF_SECONDS, LOG_AGE_SCRIPT, SilentServers
from runbook.hosts.programs.member_questions import member_list_question, status_question
from runbook.plan.check import CheckList
from runbook.plan.step import Result, RunInputs, Silences, Target
from runbook.plan.time_limit import TIMED_OUT
from runbook.plan.timeouts import with_longer_timeout
from runbook.restore.checks.preflight.data_in_place import DataInPlace
from runbook.restore.checks.runner import inspect
from tests.support.fake.clock import FakeClock
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, HealthyHosts

NEVER = float("inf")
STATUS = status_question(Target(PLAN, RunInputs(), PLAN.nodes[0]))
MEMBER_LIST = member_list_question(Target(PLAN, RunInputs(), PLAN.nodes[0]))
HUNG, OTHER, _ = (node.name for node in PLAN.nodes)


class Cluster:
    """A dead cluster. A member answers after its ``delays``, and its log was last written at ``written_at``."""

    def __init__(self):
        self.clock = FakeClock()
        self.delays = {node.name: NEVER for node in PLAN.nodes}
        self.written_at = {node.name: -60 for node in PLAN.nodes}
        self.servers = SilentServers(self._ask, Silences(), PLAN.members, self.clock)

    def look(self, command=STATUS, host=HUNG):
        """Return the result, and the seconds that it took."""
        began = self.clock.now
        (result,) = self.servers.ask({host: [command]})[host]
        return result, self.clock.now - began

    def _ask(self, commands_by_host):
        return {host: [self._run(host, command) for command in commands] for host, commands in commands_by_host.items()}

    def _run(self, host, command):
        if LOG_AGE_SCRIPT in command.argv:
            if host not in self.written_at:
                return Result(None, err="no answer")
            return Result(0, f"{self.clock.now - self.written_at[host]:.0f}\n")
        self.clock.sleep(min(self.delays[host], command.timeout))
        if self.delays[host] < command.timeout:
            return Result(0, "an answer")
        return Result(TIMED_OUT, err=f"no answer within {command.timeout} s")


@pytest.fixture
def cluster():
    """It has let the first look wait in vain."""
    cluster = Cluster()
    cluster.first_result, _ = cluster.look()
    return cluster


def test_later_looks_wait_only_a_moment_and_get_the_same_result(cluster):
    for _ in range(2):
        result, seconds = cluster.look()
        assert result == cluster.first_result
        assert seconds == BRIEF_SECONDS


def test_a_member_that_has_woken_is_heard(cluster):
    cluster.delays[HUNG] = 0.1
    result, _ = cluster.look()
    assert result.ok


@pytest.mark.parametrize("writer", [HUNG, OTHER])
def test_a_slow_member_is_heard_once_any_member_has_written(cluster, writer):
    cluster.delays[HUNG] = 4
    cluster.written_at[writer] = 0.5  # during the first look
    cluster.clock.sleep(600)
    result, _ = cluster.look()
    assert result.ok


def test_a_slow_member_is_heard_if_a_host_does_not_show_its_log(cluster):
    cluster.delays[HUNG] = 4
    del cluster.written_at[OTHER]
    result, _ = cluster.look()
    assert result.ok


def test_a_slow_member_is_heard_once_the_cluster_has_shown_a_quorum(cluster):
    cluster.delays = {HUNG: 4, OTHER: 0.1}
    cluster.look(MEMBER_LIST, OTHER)
    result, _ = cluster.look()
    assert result.ok


def test_slow_members_that_may_have_a_leader_are_heard_although_none_has_written(cluster):
    """A leader writes nothing while no API server runs, and an etcd in another directory leaves these logs alone."""
    cluster.look(host=OTHER)
    cluster.delays = {HUNG: 4, OTHER: 4}
    result, _ = cluster.look()
    assert result.ok


@pytest.mark.parametrize(
    ("command", "host"),
    [
        pytest.param(with_longer_timeout(STATUS), HUNG, id="a retry with more time"),
        pytest.param(MEMBER_LIST, HUNG, id="another question"),
        pytest.param(replace(STATUS, awaits=""), HUNG, id="a command that awaits no server"),
        pytest.param(STATUS, OTHER, id="another host"),
    ],
)
def test_a_silence_shortens_no_other_wait(cluster, command, host):
    _, seconds = cluster.look(command, host)
    assert seconds == command.timeout


def read_log_age(directory):
    argv = ["sh", "-c", LOG_AGE_SCRIPT, "runbook", directory]
    return subprocess.run(argv, capture_output=True, text=True, check=False)


def test_a_log_that_was_put_back_with_its_old_date_counts_as_written(tmp_path):
    log = tmp_path / "0000000000000000-0000000000000000.wal"
    log.touch()
    os.utime(log, (0, 0))
    assert 0 <= int(read_log_age(tmp_path).stdout) < 60


def test_a_missing_log_proves_nothing(tmp_path):
    assert read_log_age(tmp_path).returncode != 0


def test_the_checks_of_one_command_share_their_silences():
    limits = []

    def hang(target, command, usual):
        if LOG_AGE_SCRIPT in command.argv:
            return Result(0, "60\n")
        if command.awaits == "status" and target.name == HUNG:
            limits.append(command.timeout)
            return Result(1, err="context deadline exceeded")
        return usual

    inputs = replace(RUN_INPUTS, silences=Silences())
    targets = [Target(PLAN, inputs, node) for node in PLAN.nodes]
    for _ in range(2):
        inspect(CheckList("", (DataInPlace(),)), PLAN, inputs, HealthyHosts(PLAN, [hang]), targets, FakeClock())
    assert limits == [with_longer_timeout(STATUS).timeout, BRIEF_SECONDS]
