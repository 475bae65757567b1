"""Check that the new cluster's token is new. Otherwise both clusters have the same IDs, and old members may join."""

from collections.abc import Iterator

from runbook.control_plane.checks.facts.cluster import STATUS
from runbook.control_plane.checks.facts.host import CONFIG, member_configs
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.hosts.programs import etcd
from runbook.plan.check import Answers
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs, Target

DEFAULT = "etcd-cluster"
"""etcd's own token if ``--initial-cluster-token`` is not set; kubeadm does not set it."""


class Token(Surveyed, id="Token"):
    """The cluster token in the plan is new."""

    advice = "Remove `spec.cluster.token`."
    guards = "an old member could join the restored cluster, and mix two histories"
    skip_on_catch_up = True
    collectors = (CONFIG, STATUS)

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan sets a fixed token. A token with the run ID is always new."""
        return "$RUN" not in plan.as_restore.cluster.token

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block if the plan's token is already in use. etcd.yaml has the token of the cluster's first start.

        The cluster ID also reveals the token of a restore.
        """
        configs = member_configs(answers)
        for node, state in STATUS.of(answers).items():
            token = Target(plan, inputs, node).cluster_token
            member_ids = etcd.member_ids({member.name: member.peer_urls for member in plan.members}, token)
            cluster_id = etcd.cluster_id(member_ids.values())
            do = "remove spec.cluster.token from the plan; each run then gets its own token"
            if state.status and state.status.cluster_id == cluster_id:
                saw = (
                    f"the running cluster already has the cluster token {token}, so the restored cluster would get "
                    "the same ID"
                )
                yield self.blocks(node.name, saw, do)
            elif node in configs and configs[node].flag("initial-cluster-token", DEFAULT) == token:
                saw = (
                    f"the cluster token {token} is not new: it is set in {configs[node].file_name}, or is etcd's "
                    "default, so the old members may have it too"
                )
                yield self.blocks(node.name, saw, do)
            elif not state.status:
                saw = f"cannot check that the cluster token {token} is new: etcd does not answer"
                yield self.warns(node.name, saw, do)
            elif node in configs:
                yield self.ok(node.name, f"the cluster token {token} is new")
