"""A plan's custom steps that leave a trace. The recorder and the tests of paused runs share them."""

HOST_TRACE = "/var/tmp/own-steps"
LOCAL_TRACE = "own-steps"
"""In the plan's directory."""


def with_pause_at(point):
    """Return `spec.steps`: a command here and one on all nodes, both with an undo, a pause, and a last command."""
    here = {"on": "local", "run": f"echo hold >> {LOCAL_TRACE}", "undo": f"echo undo >> {LOCAL_TRACE}"}
    there = {"on": "all", "run": f"echo hold >> {HOST_TRACE}", "undo": f"echo undo >> {HOST_TRACE}"}
    return [
        {"name": "hold it here", "at": "before-outage", **here},
        {"name": "hold it there", "at": "before-outage", **there, "timeout": "90s", "onFailure": "warn"},
        {"name": "the team agrees", "at": point, "pause": "Ask the team."},
        {"name": "start it again", "at": "after-verify", "run": f"echo start >> {LOCAL_TRACE}"},
    ]
