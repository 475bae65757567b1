"""Every error has a reference id, and each id a cause and a cure in ``docs/reference/ids.md``."""

import re
from collections import Counter

from runbook.base.references import references as errors
from runbook.operate.advice import findings
from runbook.plan.check import Check
from runbook.plan.finding import Finding, Severity
from tests.support.check_lists import all_checks
from tools import id_reference

RANKS = re.compile(r"### Ranks of warnings.*?(?=###)", re.DOTALL)


def test_the_table_has_what_the_program_raises_and_nothing_else() -> None:
    assert set(id_reference.find_exit_codes()) == set(errors())


def test_every_reference_is_kebab_case_and_says_what_to_do() -> None:
    for name, (cause, cure) in errors().items():
        assert re.fullmatch("[a-z]+(-[a-z]+)*", name), name
        assert cause.endswith("."), name
        assert cure.endswith("."), name


def test_every_check_has_a_reference_of_its_own_and_advice() -> None:
    checks = {type(check): check for group in id_reference.GROUPS for check in all_checks(group)}.values()
    references = [check.reference() for check in checks]
    assert len(references) == len(set(references) - set(errors()))
    for check in checks:
        assert re.fullmatch("[a-z]+(-[a-z]+)*", check.reference()), check.id()
        assert check.advice != Check.advice, check.id()
        assert check.advice.endswith("."), check.id()


def test_a_finding_shows_its_reference() -> None:
    found = [Finding("ApiServerManifest", host, Severity.OK, "fine") for host in ("", "cp1", "cp2", "cp3")]
    header, row, *_ = findings.format_table(found, ("cp1", "cp2", "cp3"))
    assert "[api-server-manifest]" in row
    assert len(header) <= 100
    assert {f["reference"] for f in findings.build_document(found)} == {"api-server-manifest"}


def test_the_table_of_checks_fits_into_100_columns() -> None:
    found = [
        Finding(c.id(), h, Severity.OK, "fine") for c in all_checks("preflight") for h in ("", "cp1", "cp2", "cp3")
    ]
    assert max(map(len, findings.format_table(found, ("cp1", "cp2", "cp3")))) <= 100


def test_each_error_and_each_check_has_one_entry_in_the_reference() -> None:
    page = id_reference.page().partition("\n## Symptoms and causes")[0]
    entries = Counter(re.findall(r"^(?:\| |- \*\*.*?\*\* \[)`([a-z-]+)`", RANKS.sub("", page), re.MULTILINE))
    checks = {check.reference() for group in id_reference.GROUPS for check in all_checks(group)}
    assert {name for name in (*errors(), *checks) if entries[name] != 1} == set()
