"""Test a restore, and write signed evidence."""

import click

from runbook.cli.error_advice import AdvisingGroup


class _DrillGroup(AdvisingGroup):
    """`drill PLAN` is short for `drill run PLAN`."""

    default_verb = "run"

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        has_subcommand = bool(args) and args[0] in (*self.list_commands(ctx), *ctx.help_option_names)
        return super().parse_args(ctx, args if has_subcommand or ctx.resilient_parsing else [self.default_verb, *args])


@click.group(
    cls=_DrillGroup,
    subcommand_metavar="[PLAN|URL] [--level data|api|cluster] [--game-day] | COMMAND",
    epilog="Example: runbook drill 's3://backups/prod?latest=verified'",
)
def drill() -> None:
    """Prove that a snapshot can be restored, time the restore, and write signed evidence next to the snapshot.

    `runbook drill PLAN` is short for `runbook drill run PLAN`. `runbook drill run --help` lists the options.
    """
