"""How a plan's command timeout changes the time limits of commands, and how a timeout is reported.

A plain number is one of runbook's built-in limits. A `TimeLimit` comes from a plan key, and remembers that key.
"""

import copy

from runbook.plan.step import Command, Result
from runbook.plan.time_limit import TimeLimit, describe_timeout, setting_of
from runbook.plan.timeouts import with_scaled_limit

RAISED_TIMEOUT = TimeLimit(300, "spec.timeouts.command")
"""Five times the default command timeout of 60 seconds."""


def test_a_built_in_limit_grows_with_the_command_timeout_but_the_arguments_do_not_change():
    """The limit of 20 seconds becomes five times as long. curl's own limit is an argument, and stays the same."""
    scaled = with_scaled_limit(Command(("curl", "--max-time", "3"), 20), RAISED_TIMEOUT)
    assert (scaled.argv, scaled.timeout) == (("curl", "--max-time", "3"), 100)
    assert setting_of(scaled.timeout) == "spec.timeouts.command"


def test_a_low_command_timeout_shortens_no_built_in_limit():
    command = Command(("sh", "-c", "true"), 20)
    assert with_scaled_limit(command, TimeLimit(5, "spec.timeouts.command")) == command


def test_a_limit_that_is_computed_from_a_plan_key_is_not_scaled():
    # Both the arithmetic and the copy must keep the plan key.
    limit = copy.deepcopy(2 * TimeLimit(30, "spec.timeouts.stop") + 5)
    scaled = with_scaled_limit(Command(("true",), limit), RAISED_TIMEOUT)
    assert describe_timeout("the stop", scaled.timeout) == (
        "the stop timed out after 1 min 5 s (raise spec.timeouts.stop to allow more time)"
    )


def test_a_timed_out_result_shows_the_timeout_and_its_last_error_but_no_partial_output():
    """`tail` is the reason for a failure that the user is shown. 124 is the exit code of a timeout."""
    message = describe_timeout("the command", RAISED_TIMEOUT)
    assert Result(124, out="partial output", timeout_text=message).tail() == message
    assert Result(124, err="retrying", timeout_text=message).tail() == f"{message}; its last error was: retrying"
