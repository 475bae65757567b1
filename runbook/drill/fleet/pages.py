"""The results of a fleet for people: one table, as text or as one HTML page."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from importlib import resources

from runbook.base.text import columns, duration, format_timestamp, plural, printable, utc
from runbook.drill.evidence.audit import FIGURE_KEYS
from runbook.drill.record import Json
from runbook.operate.view.report.html import make_environment

OUTCOMES = {0: "passed", 1: "error", 2: "error", 3: "failed", 7: "missed-target", 8: "unavailable"}
"""By exit code."""
HEADINGS = {"rpo_seconds": "Data age (RPO)", "rto_seconds": "Recovery (RTO)"}


@dataclass(frozen=True)
class Page:
    """``rows`` have their cells by heading. ``good``: no cluster needs attention."""

    title: str
    good: bool
    notes: Sequence[str]
    rows: Sequence[Mapping[str, str]]

    @property
    def head(self) -> list[str]:
        """The headings of the columns that are not empty."""
        if not self.rows:
            return []
        return [name for name in self.rows[0] if any(row[name] for row in self.rows)]

    def text(self) -> str:
        """Return the table with the summary below, where a terminal still shows it after 500 rows."""
        head = self.head
        cells = [[name.upper() for name in head]]
        for row in self.rows:
            cells.append([printable(row[name]) or "-" for name in head])
        return "\n".join([*columns(cells), "", self.title, *map(printable, self.notes)]).lstrip()

    def html(self) -> str:
        """Return a page that needs no other file."""
        templates = resources.files("runbook.drill.fleet") / "templates"
        template = make_environment(lambda name: (templates / name).read_text("utf-8")).get_template("fleet.html")
        return template.render(page=self, head=self.head).encode("ascii", "xmlcharrefreplace").decode()


def format_labels(labels: Mapping[str, str]) -> list[str]:
    """Return each label as ``KEY=VALUE``."""
    return [f"{key}={value}" for key, value in labels.items()]


def results_page(fleet: str, verb: str, results: Sequence[Json]) -> Page:
    """Return the page of `fleet drill` or `fleet verify`, with the failures first."""
    rows = [
        {
            "Cluster": result["cluster"],
            "State": OUTCOMES[result["exit_code"]],
            **_format_figures(result),
            "Labels": " ".join(format_labels(result["labels"])),
            "Warnings": " ".join(result["warnings"]),
            "Finding": f"{result['error']} [{result['reference']}]" if result["exit_code"] else "",
        }
        for result in sorted(results, key=lambda result: not result["exit_code"])
    ]
    passed = sum(not result["exit_code"] for result in results)
    done = "Drilled" if verb == "drill" else "Verified, without a restore,"
    title = f"{fleet}: {passed} of {plural(len(rows), 'cluster')} passed"
    return Page(title, passed == len(rows), [f"{done} at {utc(datetime.now(UTC))}."], rows)


def report_page(report: Json) -> Page:
    """Return the page of `fleet report`. A report without any cluster is not good."""
    rows = [_make_row(cluster) for cluster in report["clusters"]]
    proven = report["counts"]["proven"]
    others = ", ".join(f"{count} {state}" for state, count in report["counts"].items() if count and state != "proven")
    notes = [f"Not proven: {others}."] if others else []
    if not report["signatures_checked"]:
        notes.append("No signature was checked, so nothing is proven. Give --allowed-signers.")
    if not report["fleet"]:
        notes.append("A cluster without any evidence is not listed. Give the inventory to see such clusters.")
    if ignored := report["ignored"]:
        notes.append(
            f"Evidence files that were ignored because they were renamed: {len(ignored)}, such as {ignored[0]}."
        )
    limit = duration(report["overdue_seconds"])
    notes.append(f"Read from {report['store']} at {format_timestamp(report['at'])}. A drill is overdue after {limit}.")
    title = f"{report['fleet'] or 'Fleet'}: {proven} of {plural(len(rows), 'cluster')} proven restorable"
    return Page(title, 0 < proven == len(rows), notes, rows)


def _make_row(cluster: Json) -> dict[str, str]:
    proven = cluster["last_proven"] or {}
    also_late = proven and cluster["overdue"] and cluster["state"] != "overdue"
    return {
        "Cluster": cluster["cluster"],
        "State": cluster["state"] + (", overdue" if also_late else ""),
        "Last proven drill": format_timestamp(proven.get("finished", "")),
        "Level": proven.get("level", ""),
        **_format_figures(proven),
        "Trend": _format_trend(cluster["trend"]) if cluster["trend"] else "",
        "Labels": " ".join(format_labels(cluster["labels"])),
        "Finding": _describe_finding(cluster["newest"]) if cluster["newest"] else "no drill at the inventory's level",
    }


def _format_figures(facts: Json) -> dict[str, str]:
    return {HEADINGS[key]: "" if facts.get(key) is None else duration(facts[key]) for key in FIGURE_KEYS}


def _format_trend(trend: Json) -> str:
    changes = (("RPO", trend["rpo_seconds"]), ("RTO", trend["rto_seconds"]))
    return ", ".join(
        f"{name} {'-' if change < 0 else '+'}{duration(abs(change))}" for name, change in changes if change is not None
    )


def _describe_finding(newest: Json) -> str:
    if "reference" in newest:
        checks = newest.get("failed") or newest.get("missed") or ()
        return " ".join([f"{newest['file']} [{newest['reference']}]", *checks])
    if not newest["proven"]:
        rpo, rto = (figure or "unknown" for figure in _format_figures(newest).values())
        return f"claims to have passed at {format_timestamp(newest['finished'])}, with RPO {rpo} and RTO {rto}"
    return "passed with warnings" if newest["result"] == "WARNED" else ""
