"""Watch a real restore on throwaway hosts."""

import signal
import sys

import click

from runbook.base.errors import Interrupted
from runbook.base.process import interrupt_on_signals
from runbook.base.text import as_json
from runbook.cli.options import OUTPUT
from runbook.lab.demo.narrator import Narrator
from runbook.lab.demo.shell import practise
from runbook.lab.demo.show import show


@click.command(epilog="Example: runbook demo")
@click.option(
    "--shell", is_flag=True, help="Start the hosts and open a shell, so that you can type the commands yourself."
)
@OUTPUT
def demo(shell: bool, output: str) -> None:
    """Show a plan, and validate, preview, run, kill, resume and roll it back, on three throwaway hosts.

    The hosts are processes on this machine's loopback interface, with real etcd and SSH. The demo needs Linux, but does
    not need root. It downloads etcd and kubectl into the cache if they are missing, and leaves nothing else behind. If
    it cannot run on this machine, it says why, and shows an offline tour instead. It ends with exit code 1 if a member
    has the wrong data.

    With --shell, you get a shell with a plan, a snapshot and kubectl for these hosts. The shell reads commands from
    standard input. When you leave it, everything is removed. In that shell, runbook refuses to use other hosts, or
    paths outside the demo's directory. The shell is not a sandbox: a plan's custom steps and checks can still do
    anything that you can do.
    """
    narrator = Narrator(sys.stderr if output == "json" else sys.stdout)
    try:
        with interrupt_on_signals((signal.SIGTERM, signal.SIGINT, signal.SIGHUP)):
            outcome = practise(narrator) if shell else show(narrator)
    except KeyboardInterrupt:
        raise Interrupted("the demo was interrupted, and has left nothing behind", reference="interrupted") from None
    if output == "json":
        click.echo(as_json(outcome, 2))
