"""Print the timeline of a run."""

import contextlib
import sys

import click

from runbook.base.layout import Screen
from runbook.base.text import visible
from runbook.cli.options import RUN
from runbook.cli.result import show
from runbook.operate import approved_plan
from runbook.operate.replay import replay
from runbook.operate.selection import run_selection
from runbook.operate.view.report import document as report_view
from runbook.operate.view.report import terminal
lazy from runbook.operate.view.report import html


@click.command(epilog="Example: runbook report --output html > report.html")
@RUN
@click.option(
    "--output",
    type=click.Choice(["text", "json", "html"]),
    default="text",
    show_default=True,
    help="Output format. text is Markdown, or plain text on a terminal. html is one self-contained page.",
)
def report(run: str | None, output: str) -> None:
    """Print the timeline of a run and its result, as Markdown, JSON or HTML."""
    selected_run = run_selection.select_run(run, "report")
    lines = selected_run.read_lines()
    history = replay(lines)
    plan = None
    if history.header:
        with contextlib.suppress(approved_plan.PlanMissing):  # the journal is enough for the report
            plan, _ = approved_plan.load_plan_and_inputs(selected_run, history, only_to_show=True)
    if output == "json":
        show(report_view.document(lines, history, plan), "", output)
    elif output == "html":
        click.echo(html.render_page(report_view.gather_contents(lines, history, plan)), nl=False)
    elif sys.stdout.isatty():
        click.echo(visible(terminal.render_report(report_view.gather_contents(lines, history, plan), Screen.current())))
    else:
        click.echo(visible(report_view.markdown(lines, history, plan)))
