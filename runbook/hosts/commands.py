"""Shorthands for read-only questions to a host, and for commands that a responder types."""

import os
import re

from runbook.base import invocation, lab_network
from runbook.base.pasting import format_command, format_word
from runbook.hosts import container_runtime
from runbook.hosts.known_hosts import known_hosts_option
from runbook.hosts.sudo_logins import wants_password
from runbook.plan.known_answers import YES_OR_NO, KnownAnswers
from runbook.plan.login_options import effective_login
from runbook.plan.plan import Node, Ssh, Worker
from runbook.plan.services import API_SERVER, ETCD
from runbook.plan.step import Command, Target

QUERY_TIMEOUT = 20.0
"""Seconds for a query that a healthy host answers at once."""
_USR_LOCAL_PROGRAMS = re.compile(r"(?<![\w/.-])(?:kubectl|kubeadm|crictl|ctr|etcdctl|etcdutl|k3s|rke2)(?![\w/])")
"""Programs that installers put into /usr/local/bin, which sudo's ``secure_path`` lacks on RHEL."""
_EXTEND_PATH = "PATH=$PATH:/usr/local/bin"


def read_only_script(
    text: str, *arguments: str, timeout: float = QUERY_TIMEOUT, answers: KnownAnswers = YES_OR_NO
) -> Command:
    """Return a constant read-only shell text with its positional arguments."""
    return Command(("sh", "-c", text, "runbook", *arguments), timeout, changes=False, answers=answers)


def read_only_command(*argv: str, timeout: float = QUERY_TIMEOUT, answers: KnownAnswers = YES_OR_NO) -> Command:
    """Return a read-only command."""
    return Command(argv, timeout, changes=False, answers=answers)


def is_node(target: Target) -> bool:
    """Return True for a control-plane host, False for a worker."""
    return isinstance(target.host, Node)


def has_pods(target: Target) -> bool:
    """Return True for a control-plane host with a static pod."""
    return isinstance(target.host, Node) and bool(target.plan.pod_services(target.host))


def is_member(target: Target) -> bool:
    """Return True for a host with etcd."""
    return target.runs_service(ETCD)


def is_api_host(target: Target) -> bool:
    """Return True for a host with an API server."""
    return target.runs_service(API_SERVER)


def runtime_command(place: Node | Worker, *words: str) -> str:
    """Return :func:`ssh_command` for words that must reach the kubelet's runtime."""
    return ssh_command(place, *container_runtime.with_endpoint(place, words))


def ssh_command(place: Node | Worker, *words: str) -> str:
    """Return a command line for the responder: runs ``words`` as root on that host, with the plan's SSH settings."""
    ssh = effective_login(place)
    defaults = Ssh()
    if ssh.is_local:
        return format_command(t"{_with_sudo(words) if os.geteuid() or invocation.has_sudo() else words}")
    # The usual file is never named, because that would hide one that the SSH configuration names.
    has_custom_known_hosts = ssh.known_hosts_file.expanduser() != defaults.known_hosts_file.expanduser()
    is_editor = words[:1] == ("vi",)
    options = {
        "-p": str(ssh.port) if ssh.port != defaults.port else "",
        "-i": str(ssh.identity_file or ""),
        "-o": known_hosts_option(ssh.known_hosts_file) if has_custom_known_hosts else "",
        "-J": ssh.jump or "",
        "-t": is_editor or wants_password(ssh.user, place.host),
    }
    root_words = as_root(ssh, words)
    remote_line = format_command(t"{root_words}")
    # ssh joins its arguments with spaces for the remote shell, so anything quoted there must be quoted here again.
    command = remote_line if remote_line == " ".join(root_words) else format_word(remote_line)
    if _EXTEND_PATH in remote_line and not re.search(r'["`\\!]', remote_line):  # the same, but easier to read
        command = '"' + remote_line.replace("$", r"\$") + '"'
    login = format_command(t"ssh {options} {ssh.user}@{place.host}")
    return lab_network.keep_within_lab(f"{login} {command}", ssh.known_hosts_file)


def as_root(ssh: Ssh, words: tuple[str, ...]) -> tuple[str, ...]:
    """Return a command as this login types it on its host."""
    return words if ssh.user == "root" or ssh.sudo == "never" else _with_sudo(words)


def _with_sudo(words: tuple[str, ...]) -> tuple[str, ...]:
    match words:
        case ("sh", "-c", text, *arguments) if _USR_LOCAL_PROGRAMS.search(" ".join(words)):
            return ("sudo", "sh", "-c", f"{_EXTEND_PATH}; {text}", *arguments)
        case (program, *_) if _USR_LOCAL_PROGRAMS.match(program):
            return ("sudo", "sh", "-c", format_command(t"{_EXTEND_PATH:shell} {list(words)}"))
    return ("sudo", *words)
