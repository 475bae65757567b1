"""Print the completion script of a shell."""

import click
from click.shell_completion import BashComplete, FishComplete, ShellComplete, ZshComplete

from runbook.base.text import as_json
from runbook.cli.options import OUTPUT

SHELLS = {"bash": BashComplete, "zsh": ZshComplete, "fish": FishComplete}


@click.command(epilog='Example: eval "$(runbook completion bash)"')
@click.argument("shell", type=click.Choice(list(SHELLS)))
@OUTPUT
@click.pass_context
def completion(ctx: click.Context, shell: str, output: str) -> None:
    """Print the script that completes commands, options and run IDs.

    For bash, add the example line to ~/.bashrc. For zsh, add it to ~/.zshrc, and replace bash with zsh. For fish, use
    this line: runbook completion fish | source
    """
    completer = SHELLS[shell](ctx.find_root().command, {}, "runbook", "_RUNBOOK_COMPLETE")
    script = ShellComplete.source(completer)  # BashComplete's own method starts a shell to ask for its version
    click.echo(as_json({"shell": shell, "script": script}) if output == "json" else script)
