"""Verify and list the evidence of drills."""

import click

from runbook.cli.error_advice import AdvisingGroup


@click.group(cls=AdvisingGroup, epilog="Example: runbook evidence list s3://backups/prod --allowed-signers signers")
def evidence() -> None:
    """Verify and list the evidence, which is the signed report of a drill. `ssh-keygen -Y verify` can check it too."""
