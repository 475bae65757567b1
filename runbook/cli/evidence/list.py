"""List the drills in a store."""

import click

from runbook.cli.options import ENDPOINT, OUTPUT, REGION, SIGNERS
from runbook.cli.result import show
from runbook.drill.evidence.audit import AuditPolicy, audit_store, format_table
from runbook.drill.plan import store_url_of
from runbook.plan.plan import StoreLocation


@click.command("list", epilog="Example: runbook evidence list s3://backups/prod --allowed-signers signers")
@click.argument("store")
@SIGNERS()
@ENDPOINT
@REGION
@OUTPUT
def list_(store: str, allowed_signers: bytes | None, endpoint: str, region: str, output: str) -> None:
    """List each drill with the age of its data, its recovery time and its result.

    STORE is a URL or a directory. Without --allowed-signers, no signature is checked.
    """
    statements = audit_store(StoreLocation(store_url_of(store), endpoint, region), AuditPolicy(allowed_signers))
    show({"evidence": [statement.document() for statement in statements]}, format_table(statements), output)
