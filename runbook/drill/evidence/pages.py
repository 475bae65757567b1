"""A statement's predicate for people, as Markdown and as one HTML page."""

import re
from importlib import resources
from typing import NamedTuple

from runbook.base.text import duration, printable
from runbook.drill.record import PHASES, Json
from runbook.operate.view.report.html import make_environment

RESULTS = {"PASSED": "passed", "WARNED": "passed with warnings", "FAILED": "failed"}


class Table(NamedTuple):
    """One section of a page."""

    heading: str
    columns: tuple[str, ...]
    rows: list[tuple[str, ...]]


def format_seconds(value: float | None) -> str:
    """Format a figure that may not have been measured."""
    return "unknown" if value is None else duration(value)


def title(result: Json) -> str:
    """Return the result in one line."""
    verdict = "restored, but a target was missed" if result["missed_targets"] else RESULTS[result["result"]]
    return f"Drill of {result['cluster']} (--level {result['level']}): {verdict}"


def _tables(result: Json) -> list[Table]:
    snapshot = result["snapshot"]
    failure = result["failure"]
    run = result["run"] or {}
    facts = {
        "Failure": failure and f"{failure['error']} [{failure['reference']}]",
        "Finished": result["finished"],
        "Age of the data (RPO)": format_seconds(result["rpo_seconds"]),
        "Recovery time (RTO)": format_seconds(result["rto_seconds"]),
        "Store": result["store"],
        "Snapshot": snapshot.get("name"),
        "Taken": snapshot.get("taken"),
        "SHA-256": snapshot.get("sha256"),
        "Run by": f"{result['operator']}@{result['host']}",
        "Versions": ", ".join(f"{name} {version}" for name, version in result["versions"].items()),
        "Journal head": run.get("journal_head"),
        "Signed statement": f"{result['file']} (this page is not signed)",
    }
    tables = [
        Table("Result", ("fact", "value"), [(name, value) for name, value in facts.items() if value]),
        Table(
            "Checks",
            ("check", "verdict", "finding"),
            [(check["check"], check["verdict"], check["saw"]) for check in result["checks"]],
        ),
        Table("Phases", ("phase", "time"), [(PHASES[name], duration(took)) for name, took in result["phases"].items()]),
        Table("Steps", ("step", "time"), [(name, duration(took)) for name, took in run.get("steps", {}).items()]),
        Table("Objects", ("kind", "count"), [(kind, str(count)) for kind, count in snapshot.get("kinds", {}).items()]),
    ]
    return [table for table in tables if table.rows]


def render_markdown(result: Json) -> str:
    """Return the page as Markdown. Text from a snapshot or a store stays text."""
    lines = [f"# {title(result)}"]
    for heading, head, rows in _tables(result):
        lines += ["", f"## {heading}", ""]
        for row in (head, ("---",) * len(head), *rows):
            cells = (re.sub(r"[\\`*_<>\[\]|&]", r"\\\g<0>", printable(cell)) for cell in row)
            lines.append(f"| {' | '.join(cells)} |")
    return "\n".join([*lines, ""])


def render_html(result: Json) -> str:
    """Return a page that needs no other file."""
    templates = resources.files("runbook.drill") / "templates"
    page = make_environment(lambda name: (templates / name).read_text("utf-8")).get_template("evidence.html")
    return page.render(title=title(result), result=result["result"], tables=_tables(result))
