"""Which addresses of API servers block a restore of an external etcd, and which only warn."""

import pytest

from runbook.control_plane.checks.facts.cluster import STATUS
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.hosts.programs.api_leases import PREFIX
from runbook.plan.generation import OLD_DATA, Generation
from runbook.plan.step import Result, RunInputs
from runbook.restore.check_lists import BEFORE_LATE_ROLLBACK
from runbook.restore.checks.preflight.api_servers import STOP_API_SERVER, UNIT_HOST_ADDRESSES, ApiServersListed
from runbook.snapshots.etcd_files.format.content import Content
from tests.support.check_facts import OWN, survey_answers
from tests.support.fake.sessions import plan
from tests.support.healthy_cluster import PLAN, status_json

OURS, OTHER = "10.0.1.30", "10.0.1.99"


@pytest.mark.parametrize(
    ("etcd", "in_etcd", "in_snapshot", "severity", "named"),
    [
        ("serves", [OURS], [OURS], "ok", False),
        ("serves", [OURS, OTHER], [OURS], "blocks", True),
        ("serves", [OURS], [OTHER], "warns", True),
        ("has no leader", [OTHER], [OURS], "warns", True),
        ("is down", [], [OURS, OTHER], "warns", True),
        ("is down", [], [OURS], "warns", False),
    ],
)
def test_an_api_server_outside_the_plan_blocks_only_if_a_serving_etcd_lists_it(
    etcd: str, in_etcd: list, in_snapshot: list, severity: str, named: bool
) -> None:
    status = status_json(PLAN, ("m1",), 9).replace('"leader"', '"leader"' if etcd == "serves" else '"nobody"')
    member = (Result(0, status), Result(0, "".join(f"{PREFIX}{address}\n\n" for address in in_etcd)))
    keys = {f"{PREFIX}{address}": "" for address in in_snapshot}
    answers = {
        "m1": (Result(1), Result(1)) if etcd == "is down" else member,
    }
    (finding,) = ApiServersListed().judge(
        plan(apis=1),
        RunInputs("r"),
        survey_answers(
            plan(apis=1), answers, STATUS, OWN, CONFIG, UNIT_HOST_ADDRESSES, looked=Content(9, 0, 1, {}, kept=keys)
        ),
    )
    assert (finding.severity, OTHER in finding.saw) == (severity, named)


def test_an_api_server_that_has_joined_since_the_restore_blocks_the_rollback() -> None:
    (check,) = (one for one in BEFORE_LATE_ROLLBACK if isinstance(one, ApiServersListed))
    whole, inputs = plan(apis=1), RunInputs("r", generation=Generation(1, OLD_DATA))
    member = (Result(0, status_json(PLAN, ("m1",), 9)), Result(0, f"{PREFIX}{OURS}\n\n{PREFIX}{OTHER}\n"))
    (finding,) = check.judge(
        whole,
        inputs,
        survey_answers(
            whole, {"m1": member}, STATUS, OWN, CONFIG, UNIT_HOST_ADDRESSES, looked=check.look(whole, inputs)
        ),
    )
    assert (finding.severity, OTHER in finding.saw, STOP_API_SERVER in finding.do) == ("blocks", True, True)
