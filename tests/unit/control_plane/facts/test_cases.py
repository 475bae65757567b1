"""Each file in ``cases/`` has facts, and what triage must make of them."""

import pytest
import yaml

from runbook.control_plane.facts import saved
from runbook.control_plane.facts.analyzing import ANALYZER_FAILED
from runbook.triage.run import replay
from tests.support.survey_cases import DIRECTORY, facts_of
from tests.support.triage_reports import check_report

CASES = sorted((DIRECTORY / "cases").rglob("*.yaml"))


def fits(problem, wanted):
    parts = ("evidence", "remedy")
    return all(str(v) in getattr(problem, k) if k in parts else getattr(problem, k) == v for k, v in wanted.items())


@pytest.mark.parametrize("path", CASES, ids=lambda path: path.stem)
def test_the_facts_of_each_case_give_the_expected_causes_and_verdict(path, tmp_path):
    case = yaml.load(path.read_text(), yaml.CSafeLoader)
    (file := tmp_path / saved.FILE_NAME).write_text(saved.serialize(facts_of(case)))
    report = replay(saved.read(file), file)
    found = report.situation.analysis
    assert not [one.why for one in found.not_checked if one.id == ANALYZER_FAILED]
    roots = [one for one in found.problems if found.is_root(one)]
    assert not [(one.id, one.evidence) for one in roots if not any(fits(one, w) for w in case["problems"])]
    assert not [wanted for wanted in case["problems"] if not any(fits(one, wanted) for one in roots)]
    assert set(case.get("follows", ())) <= {one.id for one in found.problems if one not in roots}
    assert not set(case.get("absent", ())) & {one.id for one in found.problems}
    assert set(case.get("not_checked", ())) <= {one.id for one in found.not_checked}
    assert report.ways[0].id == case.get("way", report.ways[0].id)
    verdict = " ".join(report.text().partition("Verdict:")[2].split())
    assert not [words for words in case.get("verdict", ()) if words not in verdict]
    check_report(report)
