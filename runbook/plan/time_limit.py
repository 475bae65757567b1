"""A time limit that knows the setting it comes from, and the one wording for a limit that was exceeded."""

from runbook.base.text import duration

TIMED_OUT = 124
"""The exit code of a command that exceeded its time limit on the host."""
DEFAULT_COMMAND_TIMEOUT = 60.0
COMMAND_TIMEOUT_KEY = "spec.timeouts.command"
COMMAND_TIMEOUT_OPTION = "--command-timeout"
COMMAND_TIMEOUT_OPTION_OR_KEY = f"{COMMAND_TIMEOUT_OPTION}, or {COMMAND_TIMEOUT_KEY} for `resume --plan`,"
"""For a command that has the option and starts a run. `resume` does not have the option."""
STEP_TIMEOUT_SETTING = "the step's `timeout`"
CONNECT_TIMEOUT_SETTING = "spec.ssh.connectTimeout, or --connect-timeout if the command has that option,"
"""`run`, `preview` and `resume` do not have the option."""


class TimeLimit(float):
    """Seconds that follow from a plan key or an option. ``setting`` names it.

    Arithmetic keeps the setting, so a limit that is worked out from a plan key still names that key. A plain float is
    one of runbook's built-in limits; see :func:`runbook.plan.timeouts.scale_limit`.
    """

    setting: str

    def __new__(cls, seconds: float, setting: str) -> TimeLimit:
        """Create a limit of this many seconds."""
        limit = super().__new__(cls, seconds)
        limit.setting = setting
        return limit

    def __getnewargs__(self) -> tuple[float, str]:  # type: ignore[override]  # float's own returns only the number
        return float(self), self.setting

    def __add__(self, other: float) -> TimeLimit:
        return TimeLimit(float(self) + float(other), self.setting)

    def __sub__(self, other: float) -> TimeLimit:
        return TimeLimit(float(self) - float(other), self.setting)

    def __mul__(self, other: float) -> TimeLimit:
        return TimeLimit(float(self) * float(other), self.setting)

    def __truediv__(self, other: float) -> TimeLimit:
        return TimeLimit(float(self) / float(other), self.setting)

    __radd__ = __add__
    __rmul__ = __mul__


def setting_of(limit: float) -> str:
    """Return the plan key or option that raises a limit; "" if there is none."""
    return limit.setting if isinstance(limit, TimeLimit) else ""


def describe_timeout(what: str, limit: float) -> str:
    """Say what ran out of time, after how long, and which setting raises the limit."""
    return f"{what} timed out after {describe_limit(limit)}"


def describe_limit(limit: float) -> str:
    """Return a limit that was exceeded, with the setting that raises it, for the end of a sentence."""
    setting = setting_of(limit)
    return f"{duration(limit)} (raise {setting} to allow more time)" if setting else duration(limit)
