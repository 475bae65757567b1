"""After NOSPACE was cleared, the result says how much room the fullest member has."""

import pytest

from runbook.plan.finding import Severity
from runbook.repair.checks.quota_room import QuotaRoom
from tests.unit.restore.checks.faults import changed_status

MIB = 1 << 20


@pytest.mark.parametrize(
    ("used", "left", "severity"), [(1024, "1.0 GiB", Severity.OK), (1848, "200 MiB", Severity.WARNS)]
)
def test_the_room_that_is_left_is_named(used: int, left: str, severity: Severity) -> None:
    (finding,) = changed_status("clearAlarm: NOSPACE", {"0/Status/dbSize": used * MIB}).findings(QuotaRoom())
    assert (finding.severity, left in finding.saw) == (severity, True)
    assert ("raise --quota-backend-bytes in" in finding.do) == (used > 1024)


def test_a_repair_that_clears_no_alarm_does_not_report_the_free_quota() -> None:
    assert not changed_status("restart: m2", {"0/Status/dbSize": 2000 * MIB}).findings(QuotaRoom())
