"""What the collectors share that send requests: how long to wait, whom to ask, and why a tool had no answer."""

from collections import Counter
from dataclasses import replace

from runbook.base.errors import NextStep
from runbook.base.text import printable
from runbook.base.untrusted import ParseError
from runbook.control_plane.facts.cause import InspectionStep
from runbook.control_plane.facts.collecting import Visit
from runbook.control_plane.facts.error_quotes import describe_wait, error_of
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.member import MemberState
from runbook.control_plane.facts.records.setup import Roster
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs import clients, etcd
from runbook.plan.services import ETCD
from runbook.plan.step import RETRY_TIMEOUT_FACTOR, Command, Result, Target
from runbook.plan.timeouts import CLIENT_START_SECONDS

QUICK_TIMEOUT = 5.0
"""Seconds for the first try: a server that works answers at once."""
PATIENT_TIMEOUT = QUICK_TIMEOUT * RETRY_TIMEOUT_FACTOR
SLOW_HOST_LAG = 2.0
"""Seconds. A host whose answer takes so much longer than the quickest host's is slow."""
TOOL_SEARCH_SECONDS = 3.0
"""Seconds more for finding a tool in etcd's image."""
NOT_INSTALLED = (126, 127)
NO_TOOL = "no usable etcdctl on the host or in its etcd container"
"""Why a member could not be asked; it may still be running."""
_SHORT_REASONS = {
    "connection refused": "connection refused",
    "was refused": "connection refused",
    "context deadline exceeded": "",
    "x509": "a certificate is not accepted (x509)",
    "no leader": "no leader",
}


def as_parallel_request(command: Command) -> Command:
    """Return a request that waits at the same time as the others, and has time for the start of its client."""
    return replace(command, timeout=command.timeout + CLIENT_START_SECONDS, parallel=True)


def kubectl(target: Target, seconds: float, *words: str) -> Command:
    """Return a request to the host's own API server."""
    return as_parallel_request(clients.kubectl(target, *words, timeout=seconds))


def etcdctl(target: Target, *words: str, timeout: float = QUICK_TIMEOUT, form: str = "json") -> Command:
    """Return a request to the host's own member."""
    return as_parallel_request(clients.etcdctl(target, *words, "-w", form, timeout=timeout, early=True))


def curl(url: str, seconds: float, *options: str) -> Command:
    """Return a request without the admin's kubeconfig, and without the login's settings."""
    words = ("curl", "-q", "-sSg", "--noproxy", "*", "--proto", "=http,https", "--max-time", f"{seconds:g}")
    return as_parallel_request(Command((*words, *options, "--url", url), seconds, changes=False))


def may_run(host: HostFacts, service: str) -> bool:
    """Return False if the service is known not to run on the host."""
    return not (host.services and service in host.services.stopped)


def is_quorum_possible(visit: Visit) -> bool:
    """Return False if too many members are known to be stopped. A longer wait would then only prolong the outage.

    A member whose host is silent may still vote, unless the other members lack a leader all the same.
    """
    hosts = [visit.known.host(node.name) for node in visit.target.plan.members]
    may_be_running = [host for host in hosts if (may_run(host, ETCD) if host else not visit.lacks_leader)]
    return not hosts or 2 * len(may_be_running) > len(hosts)


def speaks_for_cluster(visit: Visit) -> bool:
    """Return True for the one host that asks about the whole cluster: a ready one, with the data that most have.

    A host that was much slower than the others is passed over. Its revision may be the highest only because it was
    read last.
    """
    statuses = {host.name: host.member.status for host in visit.known.hosts if host.member and host.member.status}
    sizes = Counter(status.cluster_id for status in statuses.values())
    seconds = {
        host.name: host.member.answer.seconds for host in visit.known.hosts if host.member and host.member.status
    }
    longest_prompt_answer = min(seconds.values(), default=0.0) + SLOW_HOST_LAG

    def rank(host: HostFacts) -> tuple[int, bool, int]:
        status = statuses.get(host.name)
        has_time = not host.overload and seconds.get(host.name, 0.0) <= longest_prompt_answer
        return (sizes[status.cluster_id], has_time, status.revision) if status else (0, has_time, 0)

    ready_hosts = [host for host in visit.known.hosts if host.api and host.api.ready and not host.api.admin_error]
    return bool(ready_hosts) and max(ready_hosts, key=rank).name == visit.target.name


def steps_to_show_log(host: HostFacts, service: str) -> tuple[NextStep, ...]:
    """Return the command that shows a service's log, if its supervisor has named one."""
    observed = host.services and host.services.named(service)
    if not (observed and observed.show_log):
        return ()
    return (InspectionStep(ssh_command(host.place, *observed.show_log), f"shows the log of {service}"),)


def reason_of(result: Result, without_tool: str = NO_TOOL) -> str:
    """Return a short reason why a tool had no answer; its standard error is often a long line of JSON."""
    if result.code in NOT_INSTALLED:
        return without_tool
    for phrase, reason in _SHORT_REASONS.items():
        if phrase in result.err.lower():
            return reason or describe_wait(result)
    return error_of(result)[:200] or "unexpected answer"


def parse_member_state(answer: Result) -> MemberState:
    """Parse a member's own status."""
    statuses = etcd.answering_endpoints(answer)
    return MemberState(statuses[0], answer=answer) if statuses else MemberState(None, reason_of(answer), answer=answer)


def parse_roster(answer: Result) -> Roster:
    """Parse etcd's member list. Without a quorum, there is none."""
    try:
        if not answer.ok:
            return Roster(error=reason_of(answer), answer=answer)
        return Roster(etcd.parse_member_list(answer.out).members)
    except ParseError as error:
        return Roster(error=printable(error), answer=answer)
