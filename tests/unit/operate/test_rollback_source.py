"""Which host's old data a rollback restores."""

import pytest

from runbook.base.errors import Refused, RunbookError, UsageError
from runbook.operate.advice import run_commands
from runbook.operate.replay import replay
from runbook.operate.rollback import RollbackOptions, _require_usable_source
from runbook.plan.generation import OLD_DATA, GenerationOptions
from runbook.plan.kept_files import KeepReason
from tests.support.driver.in_process import pretend_typed
from tests.support.fake.sessions import RUN, Simulation, plan
from tests.support.fake.sweep import no_checks

CONFIG = "/registry/configmaps/kube-system/kubeadm-config"


@pytest.fixture
def simulation():
    no_checks()
    simulation = Simulation(plan())
    assert simulation.session("forward") == "complete"
    return simulation


def roll_back(simulation, **options):
    engine = simulation.engine(options=GenerationOptions(**options))
    engine.roll_back(OLD_DATA, "asked", options.get("source_host", ""))


def require_rollback(simulation, **options):
    """Return the host whose old data the rollback has restored."""
    roll_back(simulation, **options)
    assert simulation.state == "rolled-back"
    return replay(simulation.lines).generation.source_host


def require_error(simulation, **options):
    with pytest.raises(RunbookError) as caught:
        roll_back(simulation, **options)
    return caught.value


def list_offered_verbs(simulation):
    history = replay(simulation.lines)
    return {step.verb for step in run_commands.advice_for_run(history, history.run_id)}


def list_keeping_hosts(simulation):
    verdicts = simulation.judge_directories(replay(simulation.lines))
    return [verdict.host for verdict in verdicts if verdict.ground is KeepReason.NOT_BROUGHT_BACK]


@pytest.mark.slow
def test_a_wiped_node_is_left_out_and_all_figures_are_journalled(simulation):
    simulation.world.alone["m1"] = "/registry/namespaces/default"
    assert require_rollback(simulation) == "m2"
    (election,) = (line for line in simulation.lines if line["event"] == "election")
    assert list(election["figures"]) == ["m1", "m2", "m3"]
    assert election["with_data"] == ["m2", "m3"]
    assert list_keeping_hosts(simulation) == []


@pytest.mark.slow
def test_the_only_good_copy_is_asked_about_and_finish_would_keep_it(simulation):
    simulation.world.alone["m1"] = "/registry/namespaces/default"
    simulation.world.logs_lost.add("m2")
    error = require_error(simulation)
    assert isinstance(error, Refused)
    options = [step.command.split()[-1] for step in error.next if step.verb == "rollback"]
    assert options == ["--keep-uncertain"], "the log has no uncertain entry to drop"
    assert "finish" not in {step.verb for step in error.next}
    assert "m3" in list_keeping_hosts(simulation)
    assert require_rollback(simulation, keep_uncertain=True) == "m3"
    assert list_keeping_hosts(simulation) == []


@pytest.mark.slow
def test_two_real_histories_need_a_choice_and_the_other_one_is_kept(simulation):
    simulation.world.alone["m1"] = CONFIG
    error = require_error(simulation)
    assert [step.command.split()[-2:] for step in error.next[:3]] == [["--from", f"m{number}"] for number in (1, 2, 3)]
    assert require_rollback(simulation, source_host="m3") == "m3"
    assert replay(simulation.lines).hosts_with_only_copy == ("m1",)
    assert list_keeping_hosts(simulation) == ["m1"]


def test_the_next_command_keeps_the_earlier_decisions(simulation):
    simulation.world.logs_lost |= {"m1", "m2"}
    pretend_typed("rollback", RUN, "--discard-writes", "--from", "m3")
    assert require_error(simulation, source_host="m3").next[0].command.endswith("--from m3 --keep-uncertain")


@pytest.mark.slow
def test_an_empty_cluster_returns_only_on_request(simulation):
    simulation.world.alone["m1"] = "/registry/namespaces/default"
    for name in ("m2", "m3"):
        host = simulation.world.hosts[name]
        for path in [path for path in host.nodes if ".old/" in path and path.endswith(("db", ".wal"))]:
            del host.nodes[path]
    assert require_error(simulation).next[0].command.endswith("--accept-older")
    assert require_rollback(simulation, accept_older=True, keep_uncertain=True) == "m1"


@pytest.mark.slow
def test_a_damaged_database_is_not_the_source(simulation):
    simulation.world.damaged |= {"m1", "m2"}
    assert isinstance(require_error(simulation, source_host="m1"), Refused)
    assert require_rollback(simulation) == "m3"


def test_a_source_that_cannot_be_followed_is_bad_usage(simulation):
    history = replay(simulation.lines)
    history.header["nodes"] = ["m1", "m2", "m3"]
    _require_usable_source(history, RollbackOptions(generation_options=GenerationOptions(source_host="m2")))
    for back in (
        RollbackOptions(generation_options=GenerationOptions(source_host="m9")),
        RollbackOptions(without=["m2"], generation_options=GenerationOptions(source_host="m2")),
    ):
        with pytest.raises(UsageError) as error:
            _require_usable_source(history, back)
        assert error.value.reference == "rollback-source"


def test_a_rollback_that_has_found_no_data_is_not_offered_again(simulation):
    simulation.world.damaged |= {"m1", "m2", "m3"}
    error = require_error(simulation)
    assert error.reference == "rollback-refused"
    assert [step.verb for step in error.next] == ["status", "report"]
    assert list_offered_verbs(simulation) == {"report", "finish"}
