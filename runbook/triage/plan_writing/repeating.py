"""The typed command with other hosts, for the verbs that name their hosts on the command line."""

from collections.abc import Sequence

from runbook.base import typed_command
from runbook.base.errors import NextStep, RepeatCommand
from runbook.base.typed_command import Changes
from runbook.plan.login_options import HostArgument, LoginOptions, as_options, find_plan_node
from runbook.plan.plan import Ssh

_LOCAL = ("--local",)


def repeat_with_hosts(hosts: Sequence[str], note: str = "", changes: Changes = frozendict()) -> NextStep:
    """Return the typed command for these hosts. The hosts of its plan or its inventory need no option."""
    return RepeatCommand.changing({**name_hosts([host for host in hosts if not find_plan_node(host)]), **changes}, note)


def name_hosts(hosts: Sequence[str]) -> Changes:
    """Return the options that name these hosts. A kubeconfig's hosts are spelled out, because its API may go down."""
    sources = {host: host.typed_option if isinstance(host, HostArgument) else ("--host", host) for host in hosts}
    return {
        "--local": _LOCAL in sources.values(),
        "--host": [host for host in hosts if sources[host][0] == "--host"],
        "--kubeconfig": None,
    }


def name_login(ssh: Ssh) -> Changes:
    """Return the options for this login."""
    login = LoginOptions.from_ssh(ssh)
    options = {**as_options(login.as_plan_values()), **login.command_timeout_option()}
    return {option: value for option, value in options.items() if value}


def name_inventory_login(ssh: Ssh) -> Changes:
    """Return the options that give the inventory's login to hosts that it lacks; none without an inventory."""
    return name_login(ssh) if typed_command.current().has("--inventory") else {}
