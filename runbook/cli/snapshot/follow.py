"""Ship etcd's log to the store continuously."""

import click

from runbook.backup.arguments import load_plan_argument
from runbook.backup.follow import service
from runbook.base.errors import Interrupted, RepeatCommand, RunbookError
from runbook.cli.error_advice import add_advice
from runbook.cli.log_options import with_log_options
from runbook.cli.options import BACKUP_PLAN, OUTPUT
from runbook.cli.result import show
from runbook.cli.snapshot.output import print_notice

UNCHANGED = "no host was changed, and the store keeps what was shipped"


@click.command(epilog="Example: runbook snapshot follow backup.yaml")
@BACKUP_PLAN
@click.option("--once", is_flag=True, help="Bring the store up to date, then exit.")
@click.option(
    "--new-base",
    is_flag=True,
    help="Start with a new snapshot, even if the cluster seems to have lost data.",
)
@OUTPUT
@with_log_options
def follow(plan: str, once: bool, new_base: bool, output: str) -> None:
    """Take a snapshot, then ship the write-ahead log to the store every few seconds, encrypted.

    The command continues from the end of the log that is already in the store, and writes nothing on any host. To
    restore the shipped log, use the source STORE?latest, or STORE?until= with a time or a revision.

    During a restore, the command waits, and takes a new snapshot afterwards. If you edit the plan, the change applies
    at once. Exit code 8 means that the store or the cluster did not answer.
    """
    backup = load_plan_argument(plan, "follow", print_notice)
    retry_command = RepeatCommand.unchanged()
    try:
        chain = service.follow(backup, print_notice, once=once, new_base=new_base)
    except KeyboardInterrupt:
        meaning = "new writes are not shipped until the command runs again"
        raise Interrupted(
            "interrupted", reference="interrupted", facts=UNCHANGED, meaning=meaning, next=(retry_command,)
        ) from None
    except RunbookError as error:
        if not error.facts:
            add_advice(error, retry_command, "after fixing the problem")
            error.facts = UNCHANGED
        raise
    url = chain.store.url
    base = chain.base.name
    revision = chain.head.revision
    document = {"store": url, "base": base, "segments": chain.count, "revision": revision}
    show(document, f"{url}/{base}\nits log has reached revision {revision}", output)
