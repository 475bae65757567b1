"""Run a script that changes objects through an API server which has just started."""

from runbook.base.shell import load
from runbook.control_plane.supervisors.kubeadm.capture import API_REQUEST_SECONDS
from runbook.hosts.programs import clients
from runbook.hosts.programs.commands import script
from runbook.plan.step import Command, Target

PATIENTLY = load(__file__, "patiently")


def api_script_command(target: Target, script_text: str, *args: str) -> Command:
    """Return the command for a script that begins with :data:`PATIENTLY`. kubectl follows its own arguments."""
    wait_seconds = target.plan.timeouts.api_server
    argv = (str(int(wait_seconds)), *args, *clients.kubectl_words(target, API_REQUEST_SECONDS))
    return script(script_text, *argv, timeout=wait_seconds + target.plan.timeouts.command)
