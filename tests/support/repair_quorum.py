"""Members' answers, and what the check of a repair's quorum finds in them."""

import json

from runbook.control_plane.checks.facts.cluster import CLUSTER_VIEW
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.plan.step import Result, RunInputs
from runbook.repair.checks import quorum
from runbook.repair.checks.quorum import CLUSTER_SIGNS
from tests.support.check_facts import OWN, survey_answers


def status(*ids: int, cluster: int = 1, leader: int = 1, errors: tuple[str, ...] = ()) -> Result:
    each = ({"header": {"cluster_id": cluster, "member_id": n}, "leader": leader, "errors": errors} for n in ids)
    return Result(0, json.dumps([{"Endpoint": "cp", "Status": one} for one in each]))


def quorum_findings(made, answers):
    seen = survey_answers(made, answers, CLUSTER_VIEW, CONFIG, OWN, CLUSTER_VIEW, CLUSTER_VIEW, *[CLUSTER_SIGNS] * 3)
    seen.update({host: (Result(1),) for host in answers if host not in seen})
    for node in CLUSTER_VIEW.of(seen):
        seen.facts[CLUSTER_SIGNS.field].setdefault(node, quorum.ClusterSigns())
    return quorum.Quorum().judge(made, RunInputs(run="r"), seen)


def serving(size: int, *errors: str, config: str = "key", workloads: str = "key") -> dict[str, tuple[Result, ...]]:
    ids = range(1, size + 1)
    members = [{"ID": n, "name": f"m{n}", "peerURLs": [f"https://10.0.1.{n + 9}:2380"]} for n in ids]
    listing = Result(0, json.dumps({"header": {"cluster_id": 1, "member_id": 1}, "members": members}))
    shared = (Result(1), Result(0, "0.wal"), listing, status(*ids), Result(0, config), Result(0, workloads), Result(0))
    return {f"m{n}": (status(n, errors=errors), *shared) for n in ids}
