"""Notice that the restored data exceeds etcd's quota. etcd raises NOSPACE only at the first write."""

import contextlib
from dataclasses import replace

from runbook.base.pasting import format_command
from runbook.base.untrusted import ParseError
from runbook.hosts.programs import etcd
from runbook.hosts.programs.clients import etcdctl, etcdctl_by_hand
from runbook.plan.command_lines import accept_arguments
from runbook.plan.reason import NOT_DONE, Reason
from runbook.plan.repairs import NOSPACE
from runbook.plan.step import Probe, Result, Target, probe
from runbook.restore.actions.member_probes import REQUEST_TIMEOUT


def probe_within_quota(target: Target) -> Probe:
    """Return a probe that fails if etcd has the alarm NOSPACE.

    If etcd does not answer, the step's other questions report that.
    """

    def judge(result: Result) -> str | Reason:
        with contextlib.suppress(ParseError):
            if result.ok and any(alarm.kind == NOSPACE for alarm in etcd.parse_alarms(result.out)):
                return Reason(NOT_DONE, _describe_alarm(target), final=True)
        return ""

    return probe(f"no alarm {NOSPACE}", etcdctl(target, "alarm", "list", "-w", "json", timeout=REQUEST_TIMEOUT), judge)


def _describe_alarm(target: Target) -> str:
    """Describe the alarm NOSPACE and how to clear it. The text is the same for all hosts, so that it is shown once."""
    nodes = target.plan.nodes
    disarm = etcdctl_by_hand(replace(target, host=nodes[0]), "alarm", "disarm")
    accept = format_command(t"{accept_arguments(node.name for node in nodes)}")
    return (
        f"etcd has raised the alarm {NOSPACE}, and refuses every write, because the data exceeds its quota. "
        "Raise --quota-backend-bytes in etcd's manifest on every machine, and wait until etcd has restarted. "
        f"Then type `{disarm}` on {nodes[0].name}, and resume the run with `{accept}`"
    )
