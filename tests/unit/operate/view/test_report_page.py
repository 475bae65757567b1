"""The report's page, parsed as a browser parses it: complete, self-contained, and harmless whatever a host has said."""

import base64
import hashlib
import json
import re
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from selectolax.lexbor import LexborHTMLParser

from runbook.base.text import printable
from runbook.operate.replay import replay
from runbook.operate.view.report import chart, document, html
from runbook.plan.run_status import RUN_STATES
from runbook.plan.stakes import Loss
from runbook.snapshots.comparison.amount import Counted
from runbook.snapshots.comparison.count import LossCount
from tests.support import lifelike
from tests.support.examples import examples
from tests.support.golden import golden
from tests.support.report_pages import SOME, journal_with_text, skeleton

OUTSIDE = ("script", "link", "img", "iframe", "object", "embed", "form", "base", "a", "style[src]", "[href]", "[src]")


@pytest.fixture(scope="module")
def runs() -> Iterator[dict[str, dict[str, Any]]]:
    """The report document of each kind of run."""
    with pytest.MonkeyPatch.context() as patch:
        lifelike.checked(patch)
        yield {name: make().contents() for name, make in lifelike.ALL.items()}


def parse_page(report: dict[str, Any]) -> LexborHTMLParser:
    return LexborHTMLParser(html.render_page(report))


def list_texts(page: LexborHTMLParser, where: str) -> list[str]:
    """Return the text of each element, with single spaces."""
    return [" ".join(node.text().split()) for node in page.css(where)]


@pytest.mark.slow
def test_the_first_screen_answers_what_happened_how_long_and_what_was_lost(runs: dict[str, dict[str, Any]]) -> None:
    page = parse_page(runs["plain"])
    assert list_texts(page, "h1.good span") == ["prod-eu1"]
    assert list_texts(page, ".outage strong") == ["14.2 s"]
    golden(*list_texts(page, ".lost strong"))
    assert any("2026-04-09 07:51:20 UTC" in text for text in list_texts(page, ".lost p"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("run", "mood", "lost"),
    [
        pytest.param("plain", "good", "since-snapshot", id="an undisturbed run"),
        pytest.param("resumed", "good", "since-snapshot", id="a resumed run"),
        pytest.param("halted", "bad", "open", id="a halted run"),
        pytest.param("rolled-back", "good", "since-restore", id="a rollback"),
        pytest.param("refused", "open", "nothing", id="a refused run"),
    ],
)
def test_the_result_and_the_loss_of_each_kind_of_run(
    runs: dict[str, dict[str, Any]], run: str, mood: str, lost: str
) -> None:
    assert len(parse_page(runs[run]).css(f"h1.{mood}")) == 1
    assert runs[run]["lost"].what == lost


@pytest.mark.slow
def test_a_rollback_loses_what_was_written_between_the_outages(runs: dict[str, dict[str, Any]]) -> None:
    first, second = runs["rolled-back"]["outages"]
    lost = runs["rolled-back"]["lost"].document()
    assert lost["from"] == first["to"]
    assert lost["to"] == second["from"]
    assert len(parse_page(runs["rolled-back"]).css("path.outage")) == 2


def test_a_loss_that_was_not_counted_has_no_figures(runs: dict[str, dict[str, Any]]) -> None:
    lost = runs["plain"]["lost"]
    unknown = parse_page({**runs["plain"], "lost": replace(lost, count=LossCount())})
    assert "2026-04-09 07:51:20 UTC" in list_texts(unknown, ".lost strong")[0]
    assert "310" not in list_texts(unknown, ".lost")[0]
    none = parse_page({**runs["plain"], "lost": replace(lost, count=LossCount(Counted(Loss())))})
    assert list_texts(none, ".lost strong") == ["Nothing"]


def test_each_command_has_its_host_exit_code_and_output(runs: dict[str, dict[str, Any]]) -> None:
    report = runs["resumed"]
    page = parse_page(report)
    rows = list_texts(page, "details.step td:nth-child(3)")
    assert len(rows) == len(report["commands"])
    assert len(rows) > 50
    lost = [c for c in report["commands"] if c["code"] is None]
    assert lost
    assert len(page.css("details.step tr.bad")) == len(lost)
    assert list_texts(page, "details.step tr.bad samp") == [c["said"] for c in lost]
    assert all(details.css("tr.bad") for details in page.css("details.step[open]"))
    assert {c["said"] for c in report["commands"] if c["code"] == 0} > {"", "ok"}, "also if a command succeeded"


def test_the_evidence_is_on_the_page(runs: dict[str, dict[str, Any]]) -> None:
    page = html.render_page(runs["plain"])
    for text in (*runs["plain"]["proof"]["says"], runs["plain"]["journal"]["head"]):
        assert text in page


@pytest.mark.slow
def test_the_head_of_the_chain_is_what_the_next_line_would_name(monkeypatch: pytest.MonkeyPatch) -> None:
    lifelike.checked(monkeypatch)
    whole = lifelike.to_reported_run(lifelike.halted_run()).lines
    for number in (1, 2, len(whole) - 1):
        earlier_lines = whole[:number]
        assert document.document(earlier_lines, replay(earlier_lines))["journal"] == {
            "lines": number,
            "head": whole[number]["prev"],
            "unsigned": False,
        }
    assert document.document([], replay([]))["journal"] == {"lines": 0, "head": "", "unsigned": False}


# The drawing.


def require_chart(report: dict[str, Any]) -> chart.Chart:
    found = chart.build_chart(report)
    assert found
    return found


def test_time_is_to_scale_and_the_outage_is_a_band(runs: dict[str, dict[str, Any]]) -> None:
    report = runs["plain"]
    found = require_chart(report)
    (outage,) = found.outages
    whole = (chart.parse_time(report["ended"]) - chart.parse_time(report["began"])).total_seconds()
    assert (outage.bottom - outage.top) / found.height == pytest.approx(report["outage_seconds"] / whole, abs=0.01)
    inside = [row.kind for row, kind in found.rows if "outage" in kind]
    assert inside[0] == "down"
    assert inside[-1] == "up"
    assert inside.count("step") == 5
    assert not found.pauses


def test_a_bar_for_each_command_in_the_column_of_its_host(runs: dict[str, dict[str, Any]]) -> None:
    report = runs["plain"]
    found = require_chart(report)
    columns = [found.hosts[int(bar.x // chart.LANE_WIDTH)] for bar in found.bars]
    assert columns == [command["host"] for command in report["commands"]]
    assert all(0 <= bar.y <= found.height for bar in found.bars)


def test_a_pause_is_shortened_also_in_an_outage(runs: dict[str, dict[str, Any]]) -> None:
    found = require_chart(runs["resumed"])
    (pause,) = found.pauses
    assert pause.height == chart.PAUSE_HEIGHT
    (outage,) = found.outages
    assert outage.top < pause.y < pause.y + pause.height < outage.bottom
    kinds = [row.kind for row, kind in found.rows if "outage" in kind]
    assert "engine" in kinds
    assert "state" in kinds


def test_an_outage_that_is_not_over_reaches_the_end(runs: dict[str, dict[str, Any]]) -> None:
    found = require_chart(runs["halted"])
    assert found.outages[0].bottom == found.height
    assert "outage" in found.rows[-1][1]


def test_the_rows_of_the_list_are_as_high_as_the_drawing_expects(runs: dict[str, dict[str, Any]]) -> None:
    (style,) = parse_page(runs["plain"]).css("style")
    assert f".timeline li {{ height: {chart.ROW_HEIGHT}px;" in style.text()


# Self-contained, and harmless.


@pytest.mark.slow
def test_the_page_needs_nothing_else_and_its_policy_allows_nothing_else(runs: dict[str, dict[str, Any]]) -> None:
    for report in runs.values():
        text = html.render_page(report)
        assert text.isascii()
        page = LexborHTMLParser(text)
        for what in OUTSIDE:
            assert not page.css(what), what
        (style,) = page.css("style")
        assert set(re.findall(r"url\((.*?)\)|@import", style.text())) == {"#hatch"}
        (policy,) = page.css('meta[http-equiv="Content-Security-Policy"]')
        known = base64.b64encode(hashlib.sha256(style.text().encode()).digest()).decode()
        assert (
            policy.attributes["content"]
            == f"default-src 'none'; style-src 'sha256-{known}'; base-uri 'none'; form-action 'none'"
        )


def test_each_state_has_a_title() -> None:
    assert set(html.TITLES) == set(RUN_STATES) - {"repairing"}  # each kind of repair has its own word for that


def test_a_journal_without_a_line_has_a_page() -> None:
    assert list_texts(parse_page(document.gather_contents([], replay([]))), "h1")


@pytest.mark.long
@pytest.mark.slow
@settings(max_examples=examples(400), deadline=None)
@given(st.lists(st.one_of(st.sampled_from(SOME), st.text(max_size=9)), max_size=5).map("".join))
def test_no_text_becomes_an_element_or_an_attribute(text: str) -> None:
    text = f"x{text}y"
    plain = "z" * len(printable(text))
    hostile, harmless = (journal_with_text(value) for value in (text, plain))
    page, expected = (parse_page(document.gather_contents(lines, replay(lines))) for lines in (hostile, harmless))
    assert skeleton(page.root) == skeleton(expected.root)
    assert [node.text() for node in page.css("h1 span")] == [printable(text)]


def test_the_document_is_json(runs: dict[str, dict[str, Any]]) -> None:
    for report in runs.values():
        plain = document.for_programs(report)
        assert json.loads(json.dumps(plain)) == plain
