"""Check that a newcomer's etcd can hold the cluster's data, before its old member is removed."""

from __future__ import annotations

from collections.abc import Iterator

from runbook.base.text import size
from runbook.checks import concerns
from runbook.checks.facts.cluster import STATUS, answering
from runbook.checks.facts.host import CONFIG, member_configs
from runbook.checks.surveyed import Surveyed
from runbook.cluster.tested_versions import series
from runbook.model import repair_order
from runbook.model.check import Answers
from runbook.model.finding import Finding
from runbook.model.plan import Plan
from runbook.model.step import RunInputs


class NewcomerFits(Surveyed, id="NewcomerFits"):
    """A newcomer's etcd is not older than the cluster's, and its quota holds the database."""

    advice = "Give etcd on that host the version and the quota of the other members."
    collectors = (CONFIG, STATUS)

    def applies(self, plan: Plan) -> bool:
        """Only if a node joins."""
        return bool(repair_order.newcomers(plan.repair))

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """One member above its quota raises NOSPACE for all. A host without settings gets another member's."""
        configs = {node.name: member for node, member in member_configs(answers).items()}
        said = {node.name: one for node, one in answering(answers).items()}
        staying = {name: one for name, one in said.items() if not concerns.moves_data(plan, plan.node(name))}
        oldest = min((series(one.version) or (0, 0) for one in staying.values()), default=(0, 0))
        database = min((one.db_size for one in staying.values()), default=0)
        usual = {configs[name].quota for name in staying if name in configs}
        for name in (name for name in repair_order.newcomers(plan.repair) if name in configs):
            member = configs[name]
            version, quota = said[name].version if name in said else member.version, member.quota
            if (series(version) or oldest) < oldest:
                saw = f"etcd {version} cannot join members that run etcd 3.{oldest[1]}"
                yield self.blocks(name, saw, f"let {member.origin} start etcd 3.{oldest[1]}")
            elif quota and quota <= database and quota not in usual:
                saw = (
                    f"etcd's quota is {size(quota)} here, and the database has {size(database)}: all writes would fail"
                )
                yield self.blocks(name, saw, f"raise --quota-backend-bytes in {member.origin}")
            else:
                yield self.ok(name, "nothing in etcd's version and quota keeps it from joining")
