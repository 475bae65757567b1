import copy

from runbook.model.step import Command, Result
from runbook.model.time_limit import TimeLimit, describe_timeout, setting_of
from runbook.model.timeouts import with_scaled_limit

RAISED = TimeLimit(300, "spec.timeouts.command")


def test_a_built_in_limit_grows_in_proportion_and_the_wait_for_a_peer_does_not():
    scaled = with_scaled_limit(Command(("curl", "--max-time", "3"), 20), RAISED)
    assert (scaled.argv, scaled.timeout) == (("curl", "--max-time", "3"), 100)
    assert setting_of(scaled.timeout) == "spec.timeouts.command"


def test_a_low_command_timeout_shortens_no_built_in_limit():
    command = Command(("sh", "-c", "true"), 20)
    assert with_scaled_limit(command, TimeLimit(5, "spec.timeouts.command")) == command


def test_a_limit_that_follows_from_the_plan_is_not_scaled():
    limit = copy.deepcopy(2 * TimeLimit(30, "spec.timeouts.stop") + 5)
    scaled = with_scaled_limit(Command(("true",), limit), RAISED)
    assert describe_timeout("the stop", scaled.timeout) == (
        "the stop timed out after 1 min 5 s (raise spec.timeouts.stop to allow more time)"
    )


def test_a_timeout_is_the_reason_of_a_result_and_half_an_output_is_not():
    text = describe_timeout("the command", RAISED)
    assert Result(124, out="half", timeout_text=text).tail() == text
    assert Result(124, err="retrying", timeout_text=text).tail() == f"{text}; its last error was: retrying"
