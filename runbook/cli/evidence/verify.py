"""Verify the signed evidence of drills."""

import click

from runbook.cli.error_advice import add_advice
from runbook.cli.options import ENDPOINT, OUTPUT, REGION, SIGNERS, parse_age_option
from runbook.cli.result import show
from runbook.drill.evidence.audit import AuditPolicy, audit_store, format_table
from runbook.drill.plan import store_url_of
from runbook.plan.drill_plan import LEVELS
from runbook.plan.plan import StoreLocation


@click.command(epilog="Example: runbook evidence verify *.drill.json --allowed-signers signers --max-age 24h")
@click.argument("files", metavar="FILE|URL...", nargs=-1, required=True)
@SIGNERS(required=True)
@click.option("--cluster", default="", metavar="NAME", help="Refuse evidence about any other cluster.")
@click.option(
    "--max-age",
    callback=parse_age_option,
    default="168h",
    show_default=True,
    metavar="TIME",
    help="Refuse evidence that is older than this.",
)
@click.option("--level", type=click.Choice(LEVELS), default=LEVELS[0], help="Refuse drills below this level.")
@ENDPOINT
@REGION
@OUTPUT
def verify(
    files: tuple[str, ...],
    allowed_signers: bytes,
    level: str,
    cluster: str,
    max_age: float,
    endpoint: str,
    region: str,
    output: str,
) -> None:
    """Check that each evidence file is signed by an allowed key, and that its drill passed recently.

    The command ends with exit code 3 if a file fails this check. The signature must be in FILE.sig. A file that was
    renamed is refused, because somebody may be passing an old drill off as a new one.
    """
    policy = AuditPolicy(allowed_signers, cluster, max_age, level)
    statements = []
    for file in files:
        folder, slash, name = file.rstrip("/").rpartition("/")
        statements += audit_store(StoreLocation(store_url_of(folder + slash), endpoint, region), policy, name or ".")
    error = next((statement.refusal for statement in statements if statement.refusal), None)
    if error:
        add_advice(error, "runbook evidence verify --help")
        error.is_reported = True
    exit_fields = error.document() if error else {"exit_code": 0}
    show(
        {"evidence": [statement.document() for statement in statements], **exit_fields},
        format_table(statements),
        output,
    )
    if error:
        raise error
