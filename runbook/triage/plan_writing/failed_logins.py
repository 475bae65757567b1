"""Tell hosts that are silent from hosts that did not let us in, and say how to get in."""

from collections.abc import Iterator, Sequence

from runbook.base import invocation
from runbook.base.errors import NextStep, Refused, RepeatCommand
from runbook.base.text import listed, printable
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.etcd import Advice
from runbook.hosts import this_machine
from runbook.hosts.commands import ssh_command
from runbook.operate.view.preview.quoting import group_by_line
from runbook.plan.trouble import (
    FINGERPRINTS_COMMAND,
    MEANINGS,
    HostFailureCause,
    describe_unread_hosts,
    is_failed_login,
)
from runbook.triage.plan_writing.output_file import NO_PLAN


def lacks_users_keys(host: HostFacts) -> bool:
    """Return True if the login has failed with root's ~/.ssh, which sudo has put in the place of the user's."""
    if not (host.setup.trouble and invocation.sudo_user()) or host.place.ssh.identity_file:
        return False
    return host.setup.trouble.cause in (HostFailureCause.LOGIN_REFUSED, HostFailureCause.KEY_UNKNOWN)


def step_without_sudo(command: str) -> NextStep:
    """Return a command for the user who has typed sudo."""
    return NextStep(invocation.without_sudo(command), f"as {invocation.sudo_user()}, without sudo: uses your SSH keys")


def advise_on_login(host: HostFacts) -> Advice | None:
    """Return what to do about a failed login; None if the host was read, or is silent."""
    trouble = host.setup.trouble
    if not (trouble and is_failed_login(trouble)):
        return None
    reference = trouble.cause.reference
    message = printable(trouble.text)
    if lacks_users_keys(host):
        return Advice(
            reference,
            message,
            "run the command without sudo, because under sudo SSH uses root's keys; runbook calls sudo itself",
        )
    if trouble.cause is HostFailureCause.LOGIN_REFUSED:
        remedy = "name the right user with --host USER@HOST, or the right key with --identity-file"
        return Advice(reference, message, remedy, ssh_command(host.node, "true"), "tries the same login")
    if trouble.cause is HostFailureCause.KEY_UNKNOWN:
        return Advice(
            reference,
            message,
            "run triage on a terminal, which shows each host's fingerprint, and asks whether to trust it",
        )
    return Advice(reference, host.why_silent, MEANINGS[trouble.cause].advice)


def no_host_read_error(hosts: Sequence[HostFacts]) -> Refused:
    """Return the error for hosts of which none could be read."""
    headline, cause = describe_unread_hosts(host.setup.trouble for host in hosts)
    failures = ((host.name, _describe_failure(host)) for host in hosts)
    message = "\n  ".join([f"{headline}:", *(f"{listed(words)}: {why}" for words, why in group_by_line(failures))])
    if cause is None:
        return Refused(
            message,
            reference="no-host-answers",
            facts=NO_PLAN,
            meaning="try to reach a control plane first, because its disk may have newer data than any backup",
            next=tuple(ssh_command(host.node, "true") for host in hosts[:1]),
        )
    meaning = "this says nothing about etcd or its data"
    if this_machine.is_control_plane() and not any(host.place.ssh.is_local for host in hosts):
        meaning += "; for this machine itself, use --local instead of --host"
    steps = _list_next_steps(
        [host for host in hosts if host.setup.trouble and host.setup.trouble.cause is cause], cause
    )
    return Refused(message, reference=cause.reference, facts=NO_PLAN, meaning=meaning, next=tuple(dict.fromkeys(steps)))


def _describe_failure(host: HostFacts) -> str:
    trouble = host.setup.trouble
    return printable(trouble.text) if trouble and trouble.compare else host.why_silent


def _list_next_steps(hosts: Sequence[HostFacts], cause: HostFailureCause) -> Iterator[NextStep]:
    if any(map(lacks_users_keys, hosts)):
        yield step_without_sudo(RepeatCommand.unchanged())
    untrusted = [host.setup.trouble for host in hosts if host.setup.trouble and host.setup.trouble.compare]
    if cause is HostFailureCause.KEY_UNKNOWN:
        yield RepeatCommand.unchanged("on a terminal, this shows each fingerprint, and asks whether to trust it")
    if untrusted:
        yield NextStep(FINGERPRINTS_COMMAND, "on the host's console: shows its real fingerprints")
    for trouble in untrusted:
        yield NextStep(trouble.compare, "shows the fingerprints that the host offers")
        yield NextStep(trouble.fix, "only if they match")
    if cause is HostFailureCause.SUDO_REFUSED:
        yield RepeatCommand.unchanged("as root, or on a terminal, where it asks for sudo's password")
    elif not untrusted and cause is not HostFailureCause.KEY_REVOKED:
        yield NextStep(ssh_command(hosts[0].place, "true"), "tries the same login")
