"""The options of all commands that name hosts and log in to them, without a plan."""

import functools
from collections.abc import Callable
from dataclasses import fields
from pathlib import Path
from typing import Any, cast, get_args

import click

from runbook.base.layout import Screen
from runbook.hosts import this_machine
from runbook.hosts.host_argument import local_host_argument
from runbook.plan.durations import parse_duration
from runbook.plan.login_options import LoginOptions
from runbook.plan.plan import Transport
from runbook.plan.time_limit import COMMAND_TIMEOUT_OPTION, TimeLimit
from runbook.triage.plan_writing.named_hosts import HostOptions, resolve_hosts


def _parse_seconds(_ctx: click.Context, _param: click.Parameter, text: str | None) -> float | None:
    try:
        return None if text is None else parse_duration(text)
    except ValueError as error:
        raise click.BadParameter(f"{text!r} {error}; allowed: a duration such as 30s") from None


def _parse_command_timeout(ctx: click.Context, param: click.Parameter, text: str | None) -> float | None:
    seconds = _parse_seconds(ctx, param, text)
    return None if seconds is None else TimeLimit(seconds, COMMAND_TIMEOUT_OPTION)


_FILE = click.Path(path_type=Path)
_OPTIONS = (
    click.option("--local", is_flag=True, help="Use this machine as a host, without SSH."),
    click.option(
        "--inventory",
        type=_FILE,
        metavar="FILE",
        help="Take the control planes and etcd hosts from this Ansible inventory.",
    ),
    click.option(
        "--inventory-group",
        metavar="NAME",
        help=(
            "The inventory group that contains the control planes. Default: common names, such as kube_control_plane "
            "and masters."
        ),
    ),
    click.option("--kubeconfig", type=_FILE, metavar="FILE", help="Find the control planes with this kubeconfig."),
    click.option("--identity-file", type=_FILE, help="The private SSH key to log in with."),
    click.option("--known-hosts-file", type=_FILE, help="The known_hosts file with the hosts' SSH keys."),
    click.option("--jump", metavar="[USER@]HOST[:PORT]", help="Connect through this jump host."),
    click.option(
        "--connect-timeout",
        callback=_parse_seconds,
        metavar="DURATION",
        help="The timeout for each SSH login. Default: 10s.",
    ),
    click.option(
        "--ssh-transport",
        "transport",
        type=click.Choice([name for name in get_args(Transport) if name != "local"]),
        help="Which SSH client to use. Default: auto.",
    ),
)
_COMMAND_TIMEOUT = click.option(
    COMMAND_TIMEOUT_OPTION,
    callback=_parse_command_timeout,
    metavar="DURATION",
    help=(
        "The timeout for commands on a host. Raise it for a slow host: runbook's own commands then get "
        "proportionally more time. Default: 60s."
    ),
)


def with_host_options[Verb: Callable[..., object]](
    host_help: str, *, required: bool = True, etcd_first: bool = False, command_timeout: bool = False
) -> Callable[[Verb], Verb]:
    """Add ``--host``, its alternatives, and the options for the login.

    The command gets ``hosts``, which are words for ``Request`` or ``parse_targets``, and ``login_options``.
    ``command_timeout`` adds ``--command-timeout``.
    """

    def decorate(verb: Verb) -> Verb:
        @functools.wraps(verb)
        def with_hosts(*args: Any, **kwargs: Any) -> object:
            login = LoginOptions(**{field.name: kwargs.pop(field.name, None) for field in fields(LoginOptions)})
            host_sources = HostOptions(**{field.name: kwargs.pop(field.name) for field in fields(HostOptions)})
            if host_sources.inventory_group is not None and not host_sources.inventory:
                raise click.UsageError("--inventory-group names a group of an Ansible inventory: add --inventory FILE")
            hosts = resolve_hosts(host_sources, login, _print_notice, etcd_first=etcd_first)
            if required and not hosts:
                raise missing_host_error()
            return verb(*args, hosts=hosts, login_options=login, **kwargs)

        host_option = click.option("--host", "hosts", multiple=True, metavar="[USER@]HOST[:PORT]", help=host_help)
        extra_options = (_COMMAND_TIMEOUT,) if command_timeout else ()
        for option in reversed((host_option, *_OPTIONS, *extra_options)):
            option(with_hosts)
        return cast("Verb", with_hosts)

    return decorate


def missing_host_error(advice: str = "") -> click.UsageError:
    """Return the error for a command that needs a host. ``advice`` comes before the usual alternatives."""
    alternatives = f"{advice} Or use --local on a control plane, --inventory, or --kubeconfig.".lstrip()
    return click.MissingParameter(alternatives, param_hint="'--host'", param_type="option")


def hosts_or_this_machine(hosts: tuple[str, ...], advice: str = "") -> tuple[str, ...]:
    """Return the hosts; without any, this machine if it is a control plane."""
    if not (hosts or this_machine.is_control_plane()):
        raise missing_host_error(advice)
    return hosts or (local_host_argument(),)


def pick_one_host(hosts: tuple[str, ...]) -> str:
    """Return the host for a command that needs only one: the last ``--host``, or else the first of the others."""
    host_arguments: tuple[str, ...] = click.get_current_context().params["hosts"]
    return host_arguments[-1] if host_arguments else hosts[0]


def _print_notice(text: str) -> None:
    click.echo("\n".join(Screen.current().wrap(text)), err=True)
