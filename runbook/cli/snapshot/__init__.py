"""Take, verify, store and find snapshots."""

import signal
from typing import Any

import click

from runbook.base.process import INTERRUPT_SIGNALS, interrupt_on_signals
from runbook.cli.lazy_group import LazyGroup


class _InterruptibleGroup(LazyGroup):
    """Treat SIGTERM and SIGHUP like Ctrl-C, so that cleanup runs."""

    def invoke(self, ctx: click.Context) -> Any:
        with interrupt_on_signals((*INTERRUPT_SIGNALS, signal.SIGHUP)):
            return super().invoke(ctx)


@click.group(cls=_InterruptibleGroup, epilog="Example: runbook snapshot save backup.yaml")
def snapshot() -> None:
    """Take snapshots, verify them, store them and find them again.

    A store is a bucket or directory that contains backups. To name a store, give a backup plan (kind: EtcdBackup), or a
    URL that begins with s3://, gs://, az:// or file:///.
    """
