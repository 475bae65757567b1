"""The traces of a member that the plan does not list."""

import json

from runbook.hosts.programs import member_database
from runbook.hosts.programs.ports import REACH_SCRIPT
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.step import Result
from tests.support.healthy_cluster import PLAN, Change, change_answer, findings, fixed_answer

PEER, CLIENT = "https://10.0.1.13:2380", "https://10.0.1.13:2379"
M4 = {"id": 4, "peerURLs": [PEER], "name": "m4", "clientURLs": ["https://m4.internal:3379"]}
LISTENS = "0 10.0.1.13 2380 \n"


def with_listed_members(*members: object) -> Change:
    return change_answer(member_database.NAMED, fixed_answer("".join(f"{json.dumps(m)}\n" for m in members)))


def with_port_answers(text: str) -> Change:
    return change_answer(REACH_SCRIPT, lambda n, r: Result(0, r.out + text))


def findings_of_check(*changes: Change, check: str = "Peers", plan: Plan = PLAN) -> list[Finding]:
    return [f for f in findings(*changes, plan=plan) if f.check == check]
