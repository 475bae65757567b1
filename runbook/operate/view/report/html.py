"""The report as one HTML page that needs nothing else: no script, no image, no font, no connection.

jinja2 escapes every value, and no value is ever part of an attribute, except for numbers and words of this program. A
Content-Security-Policy in the page forbids everything but its own style sheet. The page is ASCII, so no encoding of a
terminal or a mail can damage it.
"""

import base64
import hashlib
import re
from collections.abc import Callable, Iterable, Mapping
from importlib import resources
from typing import Any

lazy from jinja2 import Environment, FunctionLoader, StrictUndefined
lazy from markupsafe import Markup

from runbook.base.text import duration, format_timestamp, printable
from runbook.operate.registry import wording_of
from runbook.operate.view.preview.changed_objects import list_namespaces
from runbook.operate.view.preview.follow_up import describe_task
from runbook.operate.view.report import loss_text
from runbook.operate.view.report.chart import build_chart
from runbook.operate.view.report.markdown import list_details
from runbook.plan.repairs import repairs_in_header
from runbook.plan.run_status import RunStatus

TITLES = {
    RunStatus.PLANNED: "Not started",
    RunStatus.PREPARING: "In progress: preparing",
    RunStatus.OUTAGE: "In progress: the control plane is stopped",
    RunStatus.VERIFYING: "In progress: verifying the restored cluster",
    RunStatus.COMPLETE: "Restored and verified",
    RunStatus.UNVERIFIED: "Restored, but not verified",
    RunStatus.ROLLING_BACK: "In progress: rolling back",
    RunStatus.ROLLED_BACK: "Rolled back to the old data",
    RunStatus.HALTED: "Halted part-way",
    RunStatus.STUCK: "The rollback is stuck",
}
"""The result in a few words, by the run's state."""
QUOTED = re.compile(r"`([^`]+)`")
"""A command or a name within a sentence."""
GOOD_STATES = (RunStatus.COMPLETE, RunStatus.ROLLED_BACK)
OPEN_STATES = (
    RunStatus.PREPARING,
    RunStatus.OUTAGE,
    RunStatus.REPAIRING,
    RunStatus.VERIFYING,
    RunStatus.ROLLING_BACK,
    RunStatus.PLANNED,
)


def make_environment(load: Callable[[str], str]) -> Environment:
    """Return jinja2's environment for a page: every value is escaped. ``load`` returns a template by its name."""

    def make_printable(value: object) -> object:
        """Remove control characters, which no escaping makes harmless."""
        return printable(value) if isinstance(value, str) and not isinstance(value, Markup) else value

    def with_code(text: str) -> Markup:
        """Show the words between backticks as code. All of the text is escaped."""
        parts = enumerate(QUOTED.split(printable(text)))
        return Markup().join(Markup("<code>{}</code>").format(part) if number % 2 else part for number, part in parts)

    jinja = Environment(
        loader=FunctionLoader(load),
        autoescape=True,
        finalize=make_printable,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    jinja.filters |= {"sentence": describe_task, "with_code": with_code}
    jinja.filters |= {
        "loss": loss_text.describe_loss,
        "loss_headline": loss_text.loss_headline,
        "namespaces": list_namespaces,
        "discarded": loss_text.describe_discarded_objects,
    }
    jinja.filters |= {
        "duration": duration,
        "stamp": format_timestamp,
        "clock": format_time_of_day,
        "by_action": group_by_action,
    }
    return jinja


def render_page(report: Mapping[str, Any]) -> str:
    """Return the whole page, ASCII, from the report's contents."""
    style = read_template("report.css")
    text = (
        make_environment(read_template)
        .get_template("report.html")
        .render(
            report=report,
            title=title(report),
            mood=result_class(report),
            chart=build_chart(report),
            facts=list_details(report),
            style=style,
            style_hash=digest(style),
        )
    )
    return text.encode("ascii", "xmlcharrefreplace").decode("ascii")


def digest(text: str) -> str:
    """Return the SHA-256 of a style sheet or script, as a Content-Security-Policy has it."""
    return base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()


def read_template(name: str) -> str:
    """Return a file of this package's templates."""
    return resources.files(__package__).joinpath("templates", name).read_text("utf-8")


def format_time_of_day(time: str) -> str:
    """Return the time of day of an RFC 3339 time, in UTC."""
    return format_timestamp(time)[11:19]


def group_by_action(commands: Iterable[Mapping[str, Any]]) -> list[tuple[str, list[Mapping[str, Any]]]]:
    """Merge commands that were the same on several hosts, in the order in which they began."""
    by_action_text: dict[str, list[Mapping[str, Any]]] = {}
    for command in commands:
        by_action_text.setdefault(command["action"], []).append(command)
    return list(by_action_text.items())


def title(report: Mapping[str, Any]) -> str:
    """Return the result in a few words."""
    outcome = report["outcome"]
    if outcome["refused"]:
        return "Refused: no host was changed"
    if outcome["superseded"]:
        return "Continued on another machine"
    if outcome["paused"]:
        return "Paused as planned"
    if outcome["state"] == RunStatus.COMPLETE and outcome.get("cluster_down"):
        return "The cluster is still down after the repair"
    if outcome["state"] == RunStatus.UNVERIFIED and outcome.get("old_data_back"):
        return "Rolled back to the old data, but not verified"
    if outcome["state"] == RunStatus.OUTAGE and report["outages"] and report["outages"][-1]["to"]:
        return "In progress: the API is back"
    if outcome["state"] == RunStatus.HALTED and report["outages"] and not report["outages"][-1]["to"]:
        return "Halted: the Kubernetes API is down"
    entries = repairs_in_header(report["header"])
    if not entries:
        return TITLES[outcome["state"]]
    wording = wording_of(entries)
    own_titles = {
        RunStatus.REPAIRING: f"In progress: {wording.doing}",
        RunStatus.VERIFYING: f"In progress: verifying the {entries[0].noun}",
        RunStatus.COMPLETE: f"{wording.done.capitalize()} and verified",
        RunStatus.UNVERIFIED: f"{wording.done.capitalize()}, but not verified",
        RunStatus.ROLLED_BACK: f"The {entries[0].noun} was rolled back",
    }
    return (TITLES | own_titles)[outcome["state"]]


def result_class(report: Mapping[str, Any]) -> str:
    """Return the class for the result: good, open or bad."""
    outcome = report["outcome"]
    if outcome["refused"] or outcome["superseded"] or outcome["paused"] or outcome["state"] in OPEN_STATES:
        return "open"
    return "good" if outcome["state"] in GOOD_STATES else "bad"
