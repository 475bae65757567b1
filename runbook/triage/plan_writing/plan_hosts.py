"""The hosts of a plan, as if they had been typed."""

import contextlib
from collections.abc import Sequence
from dataclasses import replace

from runbook.base.errors import UsageError
from runbook.hosts.host_argument import parse_targets
from runbook.plan.login_options import HostArgument, LoginOptions, format_destination
from runbook.plan.network_address import normalize_host
from runbook.plan.plan import Node, Ssh
from runbook.triage.plan_writing.draft import common_login


def login_for_other_hosts(nodes: Sequence[Node], typed_login: LoginOptions) -> Ssh:
    """Return the login for a host that the plan lacks."""
    return replace(typed_login.override(common_login(nodes)), user_is_default=False)


def list_plan_hosts(nodes: Sequence[Node], typed_hosts: Sequence[str], typed_login: LoginOptions) -> tuple[str, ...]:
    """Return the plan's nodes, and the typed hosts, which replace the plan's."""
    login = login_for_other_hosts(nodes, typed_login)
    typed_addresses = set()
    for word in typed_hosts:
        with contextlib.suppress(UsageError):  # it is refused when the hosts are asked
            typed_addresses.add(normalize_host(parse_targets([word], login)[0].node.host))
    other_nodes = [node for node in nodes if normalize_host(node.host) not in typed_addresses]
    return (*(_as_argument(node, typed_login) for node in other_nodes), *typed_hosts)


def _as_argument(node: Node, typed_login: LoginOptions) -> HostArgument:
    ssh = typed_login.override(node.ssh)
    word = format_destination(node.host, "" if ssh.user_is_default else ssh.user, 0 if ssh.port == 22 else ssh.port)
    typed_option = ("--local",) if ssh.is_local else ("--host", word)
    return HostArgument(word, typed_option, node=replace(node, ssh=ssh))
