"""The time limit of crictl in the scripts of a run. ``tools.with_crictl`` sets its value."""

from runbook.base.shell import SETTING, load

SET_CRICTL_TIMEOUT = SETTING + load(__file__, "crictl_timeout")
"""The beginning of a script that calls crictl."""
