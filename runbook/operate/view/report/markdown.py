"""The report as Markdown. Text from plans, hosts and people is escaped, so that it is never markup."""

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from runbook.base.pasting import Prose
from runbook.base.text import duration, printable
from runbook.engine.runs.run_history import STORE_SNAPSHOT_URL_FIELD
from runbook.operate.advice.repairs import NOT_MEASURED, stops_services
from runbook.operate.view.preview.changed_objects import list_namespaces
from runbook.operate.view.preview.follow_up import describe_task
from runbook.operate.view.report import loss_text
from runbook.operate.view.report.confirmed import ConfirmedSummary
from runbook.operate.view.report.data_loss import SINCE_RESTORE, SINCE_SNAPSHOT, RunLoss
from runbook.plan.procedure import IDLE_STEPS
from runbook.plan.repairs import name_operation
from runbook.plan.states import UNEVENTFUL

_SPECIAL = re.compile(r"([\\`*_\[\]<>|&~#$!])")


def escape(value: object) -> str:
    """Return one line of text without active markup, HTML, links or ends of table cells."""
    plain = _SPECIAL.sub(r"\\\1", printable(value))
    plain = re.sub(r"(?i)\b(https?|ftp)://", r"\1:\\//", plain)  # other schemes do not become links
    plain = re.sub(r"(?i)\bwww\.", lambda match: match.group()[:-1] + "\\.", plain)
    plain = re.sub(r"^(\d+)([.)])(?=\s|$)", r"\1\\\2", plain)
    return re.sub(r"^([-+=])", r"\\\1", plain)


def code(value: object) -> str:
    """Return inline code, for commands; not for table cells that contain bars."""
    plain = printable(value)
    longest = max((len(run) for run in re.findall(r"`+", plain)), default=0)
    fence = "`" * (longest + 1)
    pad = " " if "`" in plain else ""
    return f"{fence}{pad}{plain}{pad}{fence}" if plain else ""


def table(heading: Sequence[str], rows: Iterable[Sequence[object]]) -> list[str]:
    """Return a Markdown table with every cell escaped; nothing if there are no rows."""
    body = [f"| {' | '.join(escape(cell) for cell in row)} |" for row in rows]
    return [f"| {' | '.join(heading)} |", f"|{'---|' * len(heading)}", *body, ""] if body else []


def render_report(report: Mapping[str, Any], *, with_record: bool = True) -> str:
    """Return the report. The record is its long end: checksums, processes, and every message."""
    lines = [
        f"# {name_operation(report['header']).capitalize()} {escape(report['run'])}",
        "",
        *_format_outcome(report),
        *_format_confirmed(report),
        *_format_loss_and_tasks(report),
        *_format_remains(report),
    ]
    lines += _section("Steps", table(("step", "", "result", "began", "took", "waited", "commands"), _step_rows(report)))
    custom_steps = [(step["name"], step["at"], step["outcome"]) for step in report["own_steps"]]
    lines += _section("Custom steps", table(("step", "point", "outcome"), custom_steps))
    output_files = [(output["step"], output["file"]) for output in report["step_output"]]
    lines += _section("Output of the custom steps", table(("step", "file"), output_files))
    lines += _section("Hosts", table(("host", "state", "commands", "failed"), _host_rows(report)))
    lines += _section("Findings", table(("time", "host", "severity", "check", "seen", "do"), _finding_rows(report)))
    lines += _section(
        "Failures", table(("time", "step", "host", "exit code", "last output", "command"), _failure_rows(report))
    )
    lines += _section(
        "Accepted manifests",
        table(("time", "host", "file", "sha256 before", "sha256 now"), _accepted_manifest_rows(report)),
    )
    lines += _format_objections(report)
    if not stops_services(report["header"]):
        lines += _format_member_comparison(report)
    if with_record:
        lines += _section("Details", table(("", ""), list_details(report)))
        lines += _section(
            "Runbook processes", table(("number", "command", "who", "version", "from", "until"), _engine_rows(report))
        )
        lines += _section("Timeline", table(("time (UTC)", "process", "event"), _timeline_rows(report)))
        lines += _format_lost_objects(report)
        objects = [(entry["name"], entry["outcome"]) for entry in report.get("objects", ())]
        lines += _section("Objects", table(("object", "outcome"), objects))
    return "\n".join(lines).rstrip() + "\n"


def _section(title: str, lines: Sequence[str]) -> list[str]:
    return [f"## {title}", "", *lines] if lines else []


def _format_outcome(report: Mapping[str, Any]) -> list[str]:
    outcome = report["outcome"]
    marks = "".join(f", {mark}" for mark in ("accepted", "closed") if outcome[mark])
    state_name = "refused" if outcome["refused"] else outcome["state"]
    where = f" {outcome['position']}" if outcome["halted_from"] and outcome["position"] else ""
    why = f": {escape(outcome['why'])}" if outcome["why"] else ""
    if pause := outcome["paused"]:
        state_name = "paused"
        where = f" at {code(pause['step'])}"
        why = f": {escape(pause['message'])}"
    state = f"State: **{escape(state_name)}**{where}{marks}{why}"
    downtimes = []
    if stops_services(report["header"]):
        downtimes.append(NOT_MEASURED)
    elif not report["outages"]:
        downtimes.append("This run never stopped the Kubernetes API.")
    for key, services in (("outages", "the API servers"), ("controller_stops", "the controllers")):
        downtimes += [_describe_downtime(services, period, superseded=outcome["superseded"]) for period in report[key]]
    notes = [line for note in outcome["notes"] for line in (f"Note: {escape(note)}.", "")]
    purpose = [line for statement in outcome["purpose"] for line in (escape(statement), "")]
    statements = [f"- {escape(statement)}" for statement in outcome["statements"]]
    return [state, "", *purpose, *statements, "", *downtimes, "", *notes]


def _describe_downtime(services: str, outage: Mapping[str, Any], *, superseded: bool) -> str:
    took = f"**{duration(outage['seconds'])}**"
    if outage["to"]:
        period = f"from {_format_time(outage['from'])} until {_format_time(outage['to'])}"
        return f"This run stopped {services} {period}, for {took}."
    if superseded:
        return (
            f"This run stopped {services} at {_format_time(outage['from'])}. As far as this machine knows, they were "
            f"stopped for {took}."
        )
    return f"This run stopped {services} at {_format_time(outage['from'])}, and they are still stopped after {took}."


def list_details(report: Mapping[str, Any]) -> list[tuple[str, str]]:
    """Return what the run began with, and its first and last time, with a label for each."""
    header = report["header"]
    labels = {
        "plan": "plan",
        "plan_file": "plan file",
        "ticket": "ticket",
        "holder": "started by",
        "version": "program version",
        "snapshot": "snapshot",
        STORE_SNAPSHOT_URL_FIELD: "snapshot found",
        "snapshot_sha256": "snapshot sha256",
        "plan_digest": "plan digest",
        "plan_sha256": "plan file sha256",
        "preview_digest": "preview digest",
    }
    rows = [(label, str(header[key])) for key, label in labels.items() if header.get(key)]
    return [*rows, ("began", _format_time(report["began"])), ("last journal entry", _format_time(report["ended"]))]


def _engine_rows(report: Mapping[str, Any]) -> list[Sequence[object]]:
    keys = ("epoch", "command", "holder", "build")
    return [
        (*(engine[key] for key in keys), _format_time(engine["at"]), _format_time(engine["last"]))
        for engine in report["engines"]
    ]


def _step_rows(report: Mapping[str, Any]) -> list[Sequence[object]]:
    rows: list[Sequence[object]] = []
    for step in report["steps"]:
        if step["id"] in report["header"].get(IDLE_STEPS, ()) and step["result"] in UNEVENTFUL:
            continue
        took = (
            (duration(step["seconds"]), duration(step["waited"]))
            if step["ended"] and step["what"] != "look"
            else ("", "")
        )
        what = {"do": "", "undo": "undone", "look": "only checked"}[step["what"]]
        step_name = f"{step['name']} on {step['joining']}" if step["joining"] else step["name"]
        result = step["result"]
        if step["paused"]:
            what = ""
            result = "paused"
        rows.append((step_name, what, result, _format_time_of_day(step["began"], report), *took, step["commands"]))
    return rows


def _host_rows(report: Mapping[str, Any]) -> list[Sequence[object]]:
    return [
        (host, facts_of_host["true"], facts_of_host["commands"], facts_of_host["failed"])
        for host, facts_of_host in report["hosts"].items()
    ]


def _finding_rows(report: Mapping[str, Any]) -> list[Sequence[object]]:
    """Return a table row for each finding of the report.

    A check that was ignored, or can be ignored, is shown with the ID that ``--ignore-check`` takes.
    """
    return [
        (
            _format_time(finding["at"]),
            finding["host"],
            finding["severity"],
            finding.get("reference", finding["check"]),
            finding["saw"],
            finding["do"],
        )
        for finding in report["findings"]
    ]


def _failure_rows(report: Mapping[str, Any]) -> list[Sequence[object]]:
    step_names = {step["id"]: step["name"] for step in report["steps"]}
    rows: list[Sequence[object]] = []
    for failure in report["failures"]:
        step = step_names.get(failure["step"], failure["step"])
        exit_code = "unknown" if failure["code"] is None else failure["code"]
        rows.append((_format_time(failure["at"]), step, failure["host"], exit_code, failure["said"], failure["action"]))
    return rows


def _accepted_manifest_rows(report: Mapping[str, Any]) -> list[Sequence[object]]:
    keys = ("host", "file", "was", "is")
    return [
        (_format_time(manifest["at"]), *(manifest[key] for key in keys)) for manifest in report["accepted_manifests"]
    ]


def _format_objections(report: Mapping[str, Any]) -> list[str]:
    rows = [
        (step["name"], step["result"], host or "this machine", saw)
        for step in report["steps"]
        for host, saw in step["saw"].items()
        if saw not in ("yes", "ready") and not step["paused"]
    ]
    return _section("Steps that hosts did not confirm", table(("step", "result", "host", "answer"), rows))


def _format_member_comparison(report: Mapping[str, Any]) -> list[str]:
    proof = report["proof"]
    if proof is None:
        return _section("Comparison of the members", ["The members were not compared in this run.", ""])
    hosts = escape(", ".join(proof["hosts"]))
    seen = f"Confirmed at {_format_time(proof['at'])} by each of {hosts}, for the whole cluster:"
    return _section("Comparison of the members", [seen, "", *(f"- {escape(says)}" for says in proof["says"]), ""])


def _format_remains(report: Mapping[str, Any]) -> list[str]:
    remains = [f"- {escape(what)}" for what in report["remains"]] or ["No files of this run."]
    lines = _section("What remains on the hosts", [*remains, ""])
    never = [f"- {escape(what)}" for what in report["never_restored"]]
    if report["proof"]:
        lines += _section("Not restored by the snapshot", [*never, ""])
    following = [f"- {escape(step) if isinstance(step, Prose) else code(step)}" for step in report["next"]]
    return lines + _section("Next", [*following, ""] if following else [])


def _format_confirmed(report: Mapping[str, Any]) -> list[str]:
    confirmed: ConfirmedSummary | None = report["confirmed"]
    if not confirmed:
        return []
    rows = [f"- {row.label}: {escape(row.text)}" for row in confirmed.rows if not row.is_obvious]
    return _section("What was confirmed", [escape(confirmed.introduction), "", *rows, ""])


def _format_loss_and_tasks(report: Mapping[str, Any]) -> list[str]:
    """Return the lost changes and the work by hand, which come before all details."""
    lost: RunLoss = report["lost"]
    counted = list(lost.count.details) if lost.final and lost.what == SINCE_SNAPSHOT else []
    if lost.discarded:
        counted += lost.discarded.details
    if counted and lost.accepted.loss and lost.accepted.loss.has_objects:
        counted.append(f"when the run was confirmed, the expected loss was: {lost.accepted.loss}")
    details = [*(f"- {escape(saw)}" for saw in counted), ""] if counted else []
    lines = _section("What was lost", [f"{escape(loss_text.describe_loss(lost))}.", "", *details])
    work = []
    for number, task in enumerate(report["follow_up"], 1):
        command = f": {code(task['command'])}" if task["command"] else ""
        work.append(f"{number}. {escape(describe_task(task))}{command}")
    lines += _section("To do by hand", [*work, ""] if work else [])
    has_lost = lost.what in (SINCE_SNAPSHOT, SINCE_RESTORE)
    namespaces = [f"- {escape(text)}" for text in list_namespaces(lost.newest_count)] if has_lost else []
    return lines + _section("The loss by namespace", [*namespaces, ""] if namespaces else [])


def _format_lost_objects(report: Mapping[str, Any]) -> list[str]:
    """Return the list of every object. It may be long, so it is part of the record."""
    objects = [f"    {printable(line)}" for line in report["lost_objects"]()]
    return _section("Every object that was lost or changed", [*objects, ""] if objects else [])


def _timeline_rows(report: Mapping[str, Any]) -> list[Sequence[object]]:
    return [(_format_time_of_day(entry["at"], report), entry["epoch"], entry["text"]) for entry in report["timeline"]]


def _format_time_of_day(stamp: str, report: Mapping[str, Any]) -> str:
    """Return the time of day, with the date if the run did not end on the day on which it began."""
    one_day = report["began"][:10] == report["ended"][:10]
    return stamp[11:23] if one_day else f"{stamp[:10]} {stamp[11:23]}"


def _format_time(stamp: str | None) -> str:
    """Return a time from the journal, to the second."""
    return f"{stamp[:10]} {stamp[11:19]} UTC" if stamp else ""
