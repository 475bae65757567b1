"""What ``adopt PLAN`` takes from the responder's file, and what a host's copy of the plan cannot bring along."""

from pathlib import Path

import pytest

from runbook.base.errors import UsageError
from runbook.operate.adopt.file_logins import text_with_logins
from runbook.operate.selection.plan_handle import is_same_operation
from runbook.plan.file import load as planfile
from runbook.plan.plan import Plan
from tests.support.driver.fake import PLAN

REPAIR = PLAN.replace("EtcdRestore", "EtcdRepair").replace(
    'snapshot: {from: "file:///s.db"}', "repair: [{restart: m1}]"
)


def read(text: str) -> Plan:
    return planfile.read(text.encode(), Path("plan.yaml"), base=Path("/checkout"))[0]


@pytest.mark.parametrize(
    "login", ["host: 192.0.2.1", "host: m1, ssh: {transport: local}", "host: 'x@10.0.1.10:23', ssh: {jump: other}"]
)
def test_every_address_and_login_is_the_files_and_nothing_else(login: str) -> None:
    run_plan = read(PLAN.replace("host: 10.0.1.10", login) + "  workers: [w1, x@w2]\n  timeouts: {stop: 7s}\n")
    file_plan = read(PLAN.replace("key", "mine") + "  workers: [ops@w1, w2]\n")
    plan = read(text_with_logins(run_plan, file_plan, "run").decode())
    assert (plan.nodes, plan.workers, plan.timeouts) == (file_plan.nodes, file_plan.workers, run_plan.timeouts)


def test_a_worker_that_only_the_hosts_name_is_refused() -> None:
    with pytest.raises(UsageError, match="w9"):
        text_with_logins(read(PLAN + "  workers: [w9]\n"), read(PLAN), "run")


def test_a_repair_plan_matches_only_a_run_of_the_same_repair() -> None:
    others = (REPAIR, REPAIR.replace("restart: m1", "restart: m2"), PLAN)
    assert [is_same_operation(read(REPAIR), read(other)) for other in others] == [True, False, False]


def test_a_webhook_that_only_the_hosts_name_is_dropped() -> None:
    run_plan = read(PLAN + "  notify: [{urlFrom: {env: URL}}]\n")
    assert read(text_with_logins(run_plan, read(PLAN), "run").decode()).notify == ()
