"""Check that hosts can be reached as root, resolve each other's names, and agree on the time."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from urllib.parse import urlsplit

from runbook.base.ip_versions import with_port
from runbook.base.text import listed, plural
from runbook.base.untrusted import brief
from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.facts.host import MACHINE
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.control_plane.facts.records.machine import MAX_CLOCK_SKEW
from runbook.hosts.commands import is_member, read_only_command, read_only_script, ssh_command
from runbook.plan import check_ids, repair_order
from runbook.plan.check import UNVERIFIED_RESULT, Answers, Check, hosts_that_answered, plan_hosts
from runbook.plan.finding import DEAD_WORKER, Finding, Severity, TriageAdvice
from runbook.plan.login_options import effective_login
from runbook.plan.network_address import parse_ip_address
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.trouble import HostFailure, HostFailureCause, sudo_remedy


def _advise_on_failure(host: Node | Worker, trouble: HostFailure) -> str:
    """Return the advice for a failed connection: a plan key, and a command."""
    known_hosts = host.ssh.known_hosts_file
    test_login = ssh_command(host, "true")
    match trouble.cause:
        case HostFailureCause.SUDO_REFUSED if not trouble.check:
            remedy = sudo_remedy(effective_login(host).user, trouble.text)
            return f"on {host.host}, {remedy}, or log in as root: spec.ssh.user: root"
        case HostFailureCause.KEY_CERTIFIED:
            return f"add the host's own key to {known_hosts}: {trouble.fix}"
        case HostFailureCause.KEY_UNKNOWN:
            return (
                "check that spec.ssh.knownHostsFile is the right file; compare the key that the host's console shows "
                f"with the output of `{trouble.compare}`; only if they agree: {trouble.fix}"
            )
        case HostFailureCause.KEY_CHANGED:
            return (
                "compare the key that the host's console shows with the output of "
                f"`{trouble.compare}`; only if they agree: {trouble.fix}"
            )
        case HostFailureCause.KEY_REVOKED:
            return "do not connect to this host; find out why its key was revoked"
        case HostFailureCause.LOGIN_REFUSED | HostFailureCause.SETTINGS:
            return f"check spec.ssh.user and spec.ssh.identityFile in the plan; to test the login: {test_login}"
    test = f"to test the login: {test_login}"
    return f"check {trouble.check}; {test}" if trouble.check else test


SUDO_FAILURE = HostFailure("commands do not run as root", HostFailureCause.SUDO_REFUSED)
SILENT_CAUSES = (HostFailureCause.UNREACHABLE, HostFailureCause.LOST)
"""The host may be dead, so a run may continue without it. If its name is unknown, DNS or the plan is wrong."""
WITHOUT_WORKER = "; the run continues without this worker, and you must restart its kubelet by hand later"


def _find_silent_members(plan: Plan, answers: Answers) -> list[str]:
    """Return the members that may be dead."""
    names = []
    for node in plan.members:
        for result in answers.get(node.name, ()):
            if result.unknown and (not result.trouble or result.trouble.cause in SILENT_CAUSES):
                names.append(node.name)
    return names


def _report_lost_quorum(
    check: Check, plan: Plan, silent: Sequence[str], absent: Sequence[str], tolerated: int
) -> Finding:
    """Return the finding about a silent majority, with both ways out. ``absent``: nodes that the run leaves out."""
    missing = [*silent, *absent]
    verb = "do not answer, or are left out" if absent else "do not answer"
    saw = (
        f"{listed(missing)} {verb}: {len(missing)} of {plural(len(plan.members), 'node')}. "
        "The remaining nodes cannot form a quorum"
    )
    do = f"boot at least {len(missing) - tolerated} of them, then type the same command again"
    remaining = [node for node in plan.members if node.name not in missing]
    if remaining:
        names = listed(node.name for node in remaining)
        if_gone = f"if they are gone for good, type `runbook triage`: {names} may have newer data than the snapshot"
        do = TriageAdvice(f"{do}; {if_gone}", do)
    return replace(check.blocks("", saw, do), code=HostFailureCause.QUORUM_LOST)


def _judge_logins(check: Check, plan: Plan, answers: Answers, absent: Sequence[str]) -> Iterator[Finding]:
    is_verification = isinstance(check, StillReachable)
    can_leave_out = not (is_verification or plan.repair or plan.fresh_hosts)
    silent = _find_silent_members(plan, answers) if can_leave_out else []
    tolerated = (len(plan.members) - 1) // 2
    dispensable = silent if len(silent) + len(absent) <= tolerated else []
    if silent and tolerated and not dispensable:
        yield _report_lost_quorum(check, plan, silent, absent, tolerated)
    for host in plan_hosts(plan):
        is_optional = isinstance(host, Worker) and not is_verification
        way_out = ""
        if is_optional:
            way_out = WITHOUT_WORKER
        elif isinstance(host, Worker):
            way_out = f"; if it stays dead, add --without {host.name} to `runbook resume`"
        elif host.name in dispensable:
            way_out = f"; if {host.name} stays dead, add --without {host.name} to `runbook run` or `runbook resume`"
        for user_id in answers.get(host.name, ()):
            yield _judge_login(check, host, user_id, way_out, is_optional=is_optional)


def _judge_login(check: Check, host: Node | Worker, user_id: Result, way_out: str, *, is_optional: bool) -> Finding:
    """Judge the login to one host. ``way_out`` is appended to the advice."""
    report = check.warns if is_optional else check.blocks
    if user_id.unknown:
        trouble = user_id.trouble or HostFailure(user_id.tail() or "no answer")
        saw = f"{with_port(host.host, host.ssh.port)}: {trouble.text}"
        data = DEAD_WORKER if is_optional and trouble.cause in SILENT_CAUSES else {}
        return replace(
            report(host.name, saw, _advise_on_failure(host, trouble) + way_out), code=trouble.cause, data=data
        )
    if not user_id.ok:
        saw = f"cannot run commands as root on this host: {user_id.tail()}"
        do = _advise_on_failure(host, replace(SUDO_FAILURE, text=user_id.err))
        return replace(report(host.name, saw, do + way_out), code=SUDO_FAILURE.cause)
    if user_id.out.strip() != "0":
        saw = f"commands on this host run with the user ID {brief(user_id.out)}, not as root (0)"
        do = "set spec.ssh.sudo to always, and allow this login to use sudo without a password (NOPASSWD)"
        if effective_login(host).user != "root":
            do += ", or log in as root: spec.ssh.user: root"
        return replace(report(host.name, saw, do + way_out), code=SUDO_FAILURE.cause)
    return check.ok(host.name, f"{effective_login(host).user}@{host.host} answers, and runs commands as root")


class Reachable(Check, id=check_ids.REACHABLE):
    """Every host is reachable by SSH, as root."""

    guards_lock = True
    advice = "Fix the SSH login, the host key or sudo, as the message says. `--without NODE` leaves out a dead host."
    codes = tuple(map(str, HostFailureCause))
    guards = "a host that runbook has not checked could go on serving the old data"
    is_never_ignored = True
    round = 0

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the user ID. An answer shows that the host key and sudo work."""
        return [read_only_command("id", "-u")]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the hosts that do not answer, or do not run commands as root. No other check reports silent hosts."""
        return _judge_logins(self, plan, answers, inputs.absent)


class StillReachable(Reachable, id="StillReachable"):
    """Every host is still reachable by SSH, as root."""

    advice = "Fix the connection to the host, then resume the run."
    guards = UNVERIFIED_RESULT

    def retry_seconds(self, plan: Plan) -> float:
        """Return the command timeout, because a host may be busy for a moment."""
        return plan.timeouts.command


class Clocks(Surveyed, id="Clocks"):
    """The hosts' clocks match this machine's within one second."""

    advice = "Synchronize the clocks."
    severity = Severity.WARNS
    round = 1
    collectors = (MACHINE,)

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select all hosts, including the workers."""
        return True

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Warn of a host whose clock differs.

        Etcd's leases and the validity of certificates depend on the clocks. Etcd itself warns above one second.
        """
        for host, machine in MACHINE.with_workers(answers).items():
            if machine.clock_difference:
                command = ssh_command(host, "timedatectl")
                do = "correct the wrong clock; to compare, type `timedatectl` on this machine, "
                do += f"and for the host: {command}"
                yield self.warns(host.name, f"the host's clock is {machine.clock_difference}", do)
            else:
                yield self.ok(host.name, f"the clock is within {MAX_CLOCK_SKEW} s of this machine's clock")


UNKNOWN_NAMES_SCRIPT = shell("unknown_names", "reach.RESOLVE")


class PeerNames(Check, id="PeerNames"):
    """Every host can resolve the names in the peer URLs."""

    advice = "Add the names to DNS or to `/etc/hosts`."
    if_ignored = "the members do not find each other, and the run halts while it waits for etcd"

    def applies(self, plan: Plan) -> bool:
        """Apply only if the peer URLs contain names, and the plan starts a member."""
        return bool(_list_peer_names(plan)) and any(concerns.needs_etcd(plan, node) for node in plan.members)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the names that the host cannot resolve."""
        return [read_only_script(UNKNOWN_NAMES_SCRIPT, *_list_peer_names(target.plan))] if is_member(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block if a member cannot resolve its peers, because it would wait indefinitely."""
        for node, (result,) in hosts_that_answered(answers, plan.members):
            if not result.ok:
                saw = f"the host cannot look up names: {result.tail()}"
                yield self.blocks(node.name, saw, "check the DNS configuration on the host")
            elif result.out.strip():
                unknown = listed(result.out.split())
                do = f"add the names to DNS, or to /etc/hosts on this host: {unknown}"
                yield self.blocks(node.name, f"the host cannot resolve {unknown}", do)
            else:
                yield self.ok(node.name, f"the host resolves {listed(_list_peer_names(plan))}")


def _list_peer_names(plan: Plan) -> list[str]:
    final_members = repair_order.members_before(plan, len(plan.repair))
    hosts = dict.fromkeys(urlsplit(url).hostname or "" for node in final_members for url in node.peer_urls)
    return [host for host in hosts if not parse_ip_address(host)]
