"""Watch a real restore on throwaway hosts."""

from __future__ import annotations

import signal
import sys

import click

from runbook.base.errors import Interrupted
from runbook.base.process import polite_end
from runbook.base.text import as_json
from runbook.cli.options import OUTPUT
from runbook.demo.narrator import Narrator
from runbook.demo.show import show


@click.command(epilog="Example: runbook demo")
@OUTPUT
def demo(output: str) -> None:
    """Show a plan, and validate, preview, run, kill, resume and roll it back, on three throwaway hosts.

    The hosts are processes on this machine's loopback, with real etcd and SSH. The demo needs Linux, but no root. It
    downloads etcd and kubectl into the cache if they are missing, and leaves nothing else behind. Where it cannot
    run, it says why, and shows an offline tour. It exits with 1 if a member has the wrong data.
    """
    try:
        with polite_end((signal.SIGTERM, signal.SIGINT, signal.SIGHUP)):
            outcome = show(Narrator(sys.stderr if output == "json" else sys.stdout))
    except KeyboardInterrupt:
        raise Interrupted("the demo was interrupted, and has left nothing behind", reference="interrupted") from None
    if output == "json":
        click.echo(as_json(outcome, 2))
