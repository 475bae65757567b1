"""Run throwaway control planes for practice."""

import json
import os
import subprocess
import sys
from typing import Any

import click

from runbook.base.pasting import format_command
from runbook.base.text import plural
from runbook.lab.errors import LabError
from runbook.lab.handle import WAL_DIR
from runbook.lab.lab import Lab
from runbook.lab.units import CHOICES

OUTPUT = click.option("--output", type=click.Choice(["text", "json"]), default="text", help="Output format.")


def show(document: dict[str, Any], text: str, output: str) -> None:
    """Print the result on standard output."""
    click.echo(json.dumps(document) if output == "json" else text)


def _complete_host(context: click.Context, _: click.Parameter, incomplete: str) -> list[str]:
    """Complete the name of a host of the lab."""
    name = context.obj or (context.parent.params.get("name") if context.parent else None)
    try:
        names = [host.name for host in Lab(name).hosts]
    except LabError, OSError:
        return []
    if context.command.name == "exec":
        names.append("operator")
    return [host for host in names if host.startswith(incomplete)]


class _LabCommand(click.Command):
    """A verb that also takes `--name` after the verb, as most people type it."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        help_text = "Name of the lab. This option may also precede the command."
        self.params.append(
            click.Option(["--name"], metavar="NAME", help=help_text, expose_value=False, callback=_store_lab_name)
        )

    def invoke(self, ctx: click.Context) -> Any:
        """Turn the lab's errors into a message and an exit code."""
        try:
            return super().invoke(ctx)
        except LabError as error:
            click.echo(f"Error: {error}", err=True)
            sys.exit(error.code)


def _store_lab_name(context: click.Context, _: click.Parameter, value: str | None) -> None:
    context.obj = value or context.obj


class _LabGroup(click.Group):
    command_class = _LabCommand


@click.group("lab", cls=_LabGroup, epilog="Example: runbook lab up")
@click.option("--name", metavar="NAME", help="Name of the lab. Default: $RUNBOOK_LAB, or `default`.")
@click.pass_context
def lab(context: click.Context, name: str | None) -> None:
    """Boot throwaway control planes on this machine. Needs root on Linux. No traffic leaves the machine."""
    context.obj = name


@lab.command(epilog="Example: runbook lab up --nodes 3")
@click.option("--nodes", type=int, default=3, show_default=True, help="Number of control-plane nodes: m1, m2, …")
@click.option("--workers", type=int, default=0, show_default=True, help="Number of workers: w1, w2, …")
@click.option(
    "--api-hosts",
    type=int,
    default=0,
    help="Simulate external etcd: run the API servers on this many separate hosts, named a1, a2, …",
)
@click.option(
    "--units",
    type=click.Choice(CHOICES),
    help="What systemd runs: only etcd, or the whole control plane.",
)
@click.option("--ipv6", is_flag=True, help="Give the hosts only IPv6 addresses.")
@click.option("--wal-dir", is_flag=True, help="Put etcd's WAL into a separate directory, /var/lib/etcd-wal/wal.")
@click.option("--user", default="ops", show_default=True, help="A second user besides root, with passwordless sudo.")
@click.option(
    "--disk",
    default="6g",
    show_default=True,
    help="Maximum disk size of each host. The disk is kept in memory, and uses more as it fills.",
)
@click.option(
    "--etcd",
    default="",
    metavar="3.6|3.7|DIR",
    help="Use another version of etcd: 3.6 or 3.7, which is built with Go, or the programs in DIR.",
)
@OUTPUT
@click.pass_context
def up(context: click.Context, /, wal_dir: bool, units: str | None, output: str, **shape: Any) -> None:
    """Boot a lab and wait until it is healthy."""
    new_lab = Lab.up(context.obj, wal_dir=WAL_DIR if wal_dir else "", units=units or "", **shape)
    status = new_lab.status()
    hosts = "\n".join(f"  {host['name']}  {host['alias']}  {host['ip']}" for host in status["hosts"])
    ssh = format_command(t"ssh -F {new_lab.ssh_config} m1")
    text = f"lab {new_lab.name} is up:\n{hosts}\nidentity:    {new_lab.identity}\nknown hosts: {new_lab.known_hosts}\n"
    show(status, f"{text}try:         runbook lab --name {new_lab.name} exec operator -- {ssh}", output)


@lab.command(epilog="Example: runbook lab down")
@OUTPUT
@click.pass_context
def down(context: click.Context, output: str) -> None:
    """Remove the lab. Works in any state, and exits with 0 if there is no lab."""
    selected_lab = Lab(context.obj)
    was_running = selected_lab.down()
    show(
        {"name": selected_lab.name, "removed": was_running},
        f"lab {selected_lab.name} was removed" if was_running else f"lab {selected_lab.name} was not running",
        output,
    )


@lab.command(epilog="Example: runbook lab status")
@OUTPUT
@click.pass_context
def status(context: click.Context, output: str) -> None:
    """Show the state of the hosts. Exits with 2 if the lab is not up."""
    selected_lab = Lab(context.obj)
    lab_status = selected_lab.status()
    lines = [f"lab {selected_lab.name} is {'up' if lab_status['up'] else 'not up'}"]
    for host in lab_status["hosts"]:
        power = "running" if host["running"] else "crashed"
        ports = " ".join(
            f"{service}={'yes' if host[service] else 'no'}" for service in ("ssh", "etcd", "api") if service in host
        )
        lines.append(
            f"  {host['name']}  {host['ip']}  {power}  {'plugged' if host['plugged'] else 'UNPLUGGED'}  {ports}"
        )
    show(lab_status, "\n".join(lines), output)
    sys.exit(0 if lab_status["up"] else 2)


@lab.command(
    "exec", context_settings={"ignore_unknown_options": True}, epilog="Example: runbook lab exec m1 -- crictl ps"
)
@click.argument("host", shell_complete=_complete_host)
@click.argument("command", nargs=-1, required=True, type=click.UNPROCESSED, metavar="-- CMD…")
@OUTPUT
@click.pass_context
def exec_(context: click.Context, host: str, command: tuple[str, ...], output: str) -> None:
    """Run a command on a host of the lab.

    HOST is a name, such as m1 or cp1, or an address. The command runs as root. If HOST is `operator`, the command runs
    on this machine, inside the lab's network.

    runbook ends with the command's exit code. The JSON output has the keys `exit_code`, `stdout` and `stderr`.
    """
    selected_lab = Lab(context.obj)
    argv = selected_lab.argv(host, command)
    if output == "json":
        completed = subprocess.run(
            argv, env=selected_lab.operator_env(), capture_output=True, errors="replace", check=False
        )
        code = completed.returncode
        if code < 0:
            code = 128 - code  # as a shell reports a signal
        show({"host": host, "exit_code": code, "stdout": completed.stdout, "stderr": completed.stderr}, "", output)
        sys.exit(code)
    os.execvpe(argv[0], argv, selected_lab.operator_env())  # noqa: S606 - no shell is meant


def _add_host_command(name: str, help_text: str, message: str) -> None:
    """Create a command that takes a host and prints one message."""

    @lab.command(name, help=help_text, epilog=f"Example: runbook lab {name} m2")
    @click.argument("host", shell_complete=_complete_host)
    @OUTPUT
    @click.pass_context
    def command(context: click.Context, host: str, output: str) -> None:
        selected_lab = Lab(context.obj)
        getattr(selected_lab, name)(host)
        host_name = selected_lab.host(host).name
        show({"name": selected_lab.name, "host": host_name, "did": name}, f"{host_name} {message}", output)


_add_host_command(
    "crash", "Cut the power of a host. Its memory, /run and /tmp are lost, but its disk is kept.", "has crashed"
)
_add_host_command("boot", "Turn a host on again.", "boots")
_add_host_command("unplug", "Disconnect a host from the network.", "is unplugged")
_add_host_command("plug", "Reconnect a host to the network.", "is plugged in")


@lab.command(epilog="Example: runbook lab fill --mb 500")
@click.option("--objects", type=click.IntRange(0, 100_000), default=200, show_default=True, help="Number of objects.")
@click.option(
    "--mb",
    type=click.IntRange(0, 1900),
    default=0,
    show_default=True,
    help="Fill the database up to about this size in MiB.",
)
@OUTPUT
@click.pass_context
def fill(context: click.Context, objects: int, mb: int, output: str) -> None:
    """Write test objects into the cluster. They are namespaces, pods, Secrets, ConfigMaps and random filler data."""
    totals = Lab(context.obj).fill(objects=objects, mb=mb)
    size_mib = totals["db_bytes"] / (1 << 20)
    show(
        dict(totals),
        f"{plural(totals['objects'], 'object')}; the database has {size_mib:.1f} MiB, revision {totals['revision']}",
        output,
    )


@lab.command(epilog="Example: runbook lab snapshot snapshot.db")
@click.argument("file", type=click.Path(dir_okay=False))
@click.option(
    "--from",
    "host",
    metavar="HOST",
    shell_complete=_complete_host,
    help="The member to ask. Default: the first running member.",
)
@OUTPUT
@click.pass_context
def snapshot(context: click.Context, file: str, host: str | None, output: str) -> None:
    """Save a snapshot of the lab's etcd. FILE is written on this machine, with mode 0600."""
    path = Lab(context.obj).snapshot(file, host)
    show({"file": str(path), "bytes": path.stat().st_size}, f"{path}: {path.stat().st_size} bytes", output)
