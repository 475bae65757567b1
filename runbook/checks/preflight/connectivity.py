"""Check that hosts can be reached as root, resolve each other's names, and agree on the time."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from urllib.parse import urlsplit

from runbook.base.ip_versions import with_port
from runbook.base.text import listed, plural
from runbook.base.untrusted import brief
from runbook.checks import concerns
from runbook.checks.facts.host import MACHINE
from runbook.checks.scripts import shell
from runbook.checks.surveyed import Surveyed
from runbook.hosts.commands import is_member, read_only_command, read_only_script, ssh_command
from runbook.model import check_ids, repair_order
from runbook.model.check import UNVERIFIED_RESULT, Answers, Check, hosts_that_answered, plan_hosts
from runbook.model.finding import DEAD_WORKER, Finding, Severity, TriageAdvice
from runbook.model.login_options import effective_login
from runbook.model.network_address import parse_ip_address
from runbook.model.plan import Node, Plan, Worker
from runbook.model.step import Command, RunInputs, Target
from runbook.model.trouble import Cause, HostFailure, sudo_remedy
from runbook.survey.facts.machine import CLOCKS_AGREE


def _advice(place: Node | Worker, trouble: HostFailure) -> str:
    """Return the advice for a failed connection: a plan key, and a command."""
    known, attempt = place.ssh.known_hosts_file, ssh_command(place, "true")
    match trouble.cause:
        case Cause.SUDO_REFUSED if not trouble.check:
            allow = sudo_remedy(effective_login(place).user, trouble.text)
            return f"on {place.host}, {allow}, or log in as root: spec.ssh.user: root"
        case Cause.KEY_CERTIFIED:
            return f"add the host's own key to {known}: {trouble.fix}"
        case Cause.KEY_UNKNOWN:
            return (
                "check that spec.ssh.knownHostsFile is the right file; compare the key that the host's console shows "
                f"with the output of `{trouble.compare}`; only if they agree: {trouble.fix}"
            )
        case Cause.KEY_CHANGED:
            return (
                "compare the key that the host's console shows with the output of "
                f"`{trouble.compare}`; only if they agree: {trouble.fix}"
            )
        case Cause.KEY_REVOKED:
            return "do not connect to this host; find out why its key was revoked"
        case Cause.LOGIN_REFUSED | Cause.SETTINGS:
            return f"check spec.ssh.user and spec.ssh.identityFile in the plan; to test the login: {attempt}"
    test = f"to test the login: {attempt}"
    return f"check {trouble.check}; {test}" if trouble.check else test


SUDO = HostFailure("commands do not run as root", Cause.SUDO_REFUSED)
SILENT = (Cause.UNREACHABLE, Cause.LOST)
"""The host may be dead, so a run may continue without it. If its name is unknown, DNS or the plan is wrong."""
WORKER = "; the run goes on without this worker, and you restart its kubelet by hand later"


def _silent(plan: Plan, answers: Answers) -> list[str]:
    """Return the nodes that may be dead."""
    first = {node.name: result for node in plan.members for result in answers.get(node.name, ())[:1]}
    return [name for name, r in first.items() if r.unknown and (not r.trouble or r.trouble.cause in SILENT)]


def _quorum_lost(check: Check, plan: Plan, silent: Sequence[str], absent: Sequence[str], most: int) -> Finding:
    """Return the finding about a silent majority, with both ways out. ``absent``: nodes that the run leaves out."""
    missing = [*silent, *absent]
    how = "do not answer, or are left out" if absent else "do not answer"
    saw = f"{listed(missing)} {how}: {len(missing)} of {plural(len(plan.members), 'node')}. The others have no quorum"
    do = f"boot at least {len(missing) - most} of them, then type the same command again"
    left = [node for node in plan.members if node.name not in missing]
    if left:
        names = listed(node.name for node in left)
        gone = f"if they are gone for good, type `runbook triage`: {names} may have newer data than the snapshot"
        do = TriageAdvice(f"{do}; {gone}", do)
    return replace(check.blocks("", saw, do), code=Cause.QUORUM_LOST)


def _reached(check: Check, plan: Plan, answers: Answers, absent: Sequence[str]) -> Iterator[Finding]:
    silent, most = _silent(plan, answers), (len(plan.members) - 1) // 2
    if isinstance(check, StillReachable) or plan.repair or plan.fresh_hosts:
        silent = []
    without: dict[str, str] = {}
    if len(silent) + len(absent) <= most:
        without = {n: f"; if {n} stays dead, add --without {n} to `runbook run` or `runbook resume`" for n in silent}
    elif silent and most:
        yield _quorum_lost(check, plan, silent, absent, most)
    for place in plan_hosts(plan):
        spare = isinstance(place, Worker) and not isinstance(check, StillReachable)
        say, more = (check.warns, WORKER) if spare else (check.blocks, "")
        if isinstance(place, Worker) and not spare:
            more = f"; if it stays dead, add --without {place.name} to `runbook resume`"
        for result in answers.get(place.name, ())[:1]:
            if result.unknown:
                trouble = result.trouble or HostFailure(result.tail() or "no answer")
                saw, do = f"{with_port(place.host, place.ssh.port)}: {trouble.text}", _advice(place, trouble)
                found = say(place.name, saw, do + without.get(place.name, more))
                yield replace(found, code=trouble.cause, data=DEAD_WORKER if spare and trouble.cause in SILENT else {})
            elif not result.ok:
                saw = f"cannot run commands as root on this host: {result.tail() or f'exit code {result.code}'}"
                do = _advice(place, replace(SUDO, text=result.err))
                yield replace(say(place.name, saw, do + more), code=SUDO.cause)
            elif result.out.strip() != "0":
                saw = f"commands on this host run with the user ID {brief(result.out)}, not as root (0)"
                do = (
                    f"set spec.ssh.sudo to always, and allow this login to use sudo without a password (NOPASSWD){more}"
                )
                yield replace(say(place.name, saw, do), code=SUDO.cause)
            else:
                yield check.ok(
                    place.name, f"{effective_login(place).user}@{place.host} answers, and runs commands as root"
                )


class Reachable(Check, id=check_ids.REACHABLE):
    """Every host is reachable by SSH, as root."""

    guards_lock = True
    advice = "Fix the SSH login, the host key or sudo, as the message says. `--without NODE` leaves out a dead host."
    codes = tuple(map(str, Cause))
    guards = "a host that nobody has looked at could go on serving the old data"
    round = 0

    def host_commands(self, target: Target) -> Sequence[Command]:
        """The user ID. An answer shows that the host key and sudo work."""
        return [read_only_command("id", "-u")]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """The only check that reports hosts that do not answer."""
        return _reached(self, plan, answers, inputs.absent)


class StillReachable(Reachable, id="StillReachable"):
    """Every host is still reachable by SSH, as root."""

    advice = "Fix the connection to the host, then resume the run."
    guards = UNVERIFIED_RESULT

    def retry_seconds(self, plan: Plan) -> float:
        """A host may be busy for a moment."""
        return plan.timeouts.command


class Clocks(Surveyed, id="Clocks"):
    """The hosts' clocks match this machine's within one second."""

    advice = "Synchronize the clocks."
    severity, round = Severity.WARNS, 1
    collectors = (MACHINE,)

    def concerns(self, plan: Plan, place: Node | Worker) -> bool:
        """Workers too."""
        return True

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Etcd's leases and the validity of certificates depend on the clocks. Etcd itself warns above one second."""
        for place, machine in MACHINE.everywhere(answers).items():
            if machine.clock_differs:
                host = ssh_command(place, "timedatectl")
                do = (
                    f"correct the wrong clock; to compare, type `timedatectl` on this machine, and for the host: {host}"
                )
                yield self.warns(place.name, f"the host's clock is {machine.clock_differs}", do)
            else:
                yield self.ok(place.name, f"the clock is within {CLOCKS_AGREE} s of this machine's clock")


RESOLVE = shell("unknown_names", "reach.RESOLVE")


class PeerNames(Check, id="PeerNames"):
    """Every host can resolve the names in the peer URLs."""

    advice = "Add the names to DNS or to `/etc/hosts`."
    if_ignored = "the members do not find each other, and the run halts while it waits for etcd"

    def applies(self, plan: Plan) -> bool:
        """Only if peer URLs contain names, and a member is started."""
        return bool(_names(plan)) and any(concerns.needs_etcd(plan, node) for node in plan.members)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """The names that the host cannot resolve."""
        return [read_only_script(RESOLVE, *_names(target.plan))] if is_member(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """A member that cannot resolve its peers would wait indefinitely."""
        for node, (result,) in hosts_that_answered(answers, plan.members):
            if not result.ok:
                saw = f"the host cannot look up names: {result.tail()}"
                yield self.blocks(node.name, saw, "check the DNS configuration on the host")
            elif result.out.strip():
                unknown = listed(result.out.split())
                do = f"add the names to DNS, or to /etc/hosts on this host: {unknown}"
                yield self.blocks(node.name, f"the host cannot resolve {unknown}", do)
            else:
                yield self.ok(node.name, f"the host resolves {listed(_names(plan))}")


def _names(plan: Plan) -> list[str]:
    last = repair_order.members_before(plan, len(plan.repair))
    hosts = dict.fromkeys(urlsplit(url).hostname or "" for node in last for url in node.peer_urls)
    return [h for h in hosts if not parse_ip_address(h)]
