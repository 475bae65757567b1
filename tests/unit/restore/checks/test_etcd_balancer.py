"""An address in --etcd-servers that no member has: a load balancer passes, and another etcd does not."""

import pytest

from runbook.hosts.programs import member_behind
from runbook.hosts.programs.ports import REACH_SCRIPT
from runbook.operate.nodes.changed_manifests import Manifest, find_problems
from runbook.plan.finding import Severity
from runbook.plan.step import Result, Target
from tests.support.broken_clusters import api_yaml
from tests.support.healthy_cluster import NODES, PLAN, RUN_INPUTS, HealthyHosts, change_answer, findings, four_manifests

BALANCER = "10.0.1.100:12379"
ALIVE, DEAD, UNKNOWN = "member {url} {name}", "refused {url} -", ""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("address", "member_reply", "behind", "severity"),
    [
        pytest.param(BALANCER, ALIVE, "m3", Severity.OK, id="leads to a planned member"),
        pytest.param(BALANCER, DEAD, None, Severity.WARNS, id="no backend"),
        pytest.param(BALANCER, UNKNOWN, "m3", Severity.WARNS, id="the members cannot be asked"),
        pytest.param(BALANCER, ALIVE, "other", Severity.BLOCKS, id="another etcd"),
        pytest.param(BALANCER, DEAD, "other", Severity.BLOCKS, id="an etcd answers while all members are down"),
        pytest.param("127.0.0.1:2381", ALIVE, "m2", Severity.BLOCKS, id="the port for metrics"),
    ],
)
def test_an_open_port_in_etcd_servers_is_judged_by_the_member_behind_it(
    address: str, member_reply: str, behind: str | None, severity: Severity
) -> None:
    def reply(target: Target, _: Result) -> Result:
        lines = [member_reply.format(url=target.node.client_urls[0], name=target.name)]
        if behind:
            lines.append(f"member https://{address} {behind}")
        return Result(0, "\n".join(lines))

    all_findings = findings(
        api_yaml("--etcd-servers=https://127.0.0.1:2379", f"--etcd-servers=https://{address}"),
        change_answer(REACH_SCRIPT, lambda _, result: Result(0, f"{result.out}0 {address.replace(':', ' ')} \n")),
        change_answer(member_behind.ASK, reply, on=""),
    )
    (finding,) = [finding for finding in all_findings if (finding.check, finding.host) == ("ApiServerManifest", "m2")]
    assert finding.severity is severity
    assert not [other for other in all_findings if other.severity is Severity.BLOCKS and other is not finding]


@pytest.mark.parametrize(("knock", "is_new", "blocks"), [(0, False, False), (1, False, True), (0, True, True)])
def test_an_accepted_manifest_may_keep_its_balancer(knock: int, is_new: bool, blocks: bool) -> None:
    saved = {name: (text or "").encode() for name, text in four_manifests(NODES[0]).items()}
    api = saved["kube-apiserver.yaml"].replace(b"127.0.0.1:2379", BALANCER.encode())
    current = saved | {"kube-apiserver.yaml": api}
    manifests = [Manifest("m1", name, text, saved[name] if is_new else text) for name, text in current.items()]
    hosts = HealthyHosts(
        PLAN, [change_answer(REACH_SCRIPT, lambda *_: Result(0, f"{knock} {BALANCER.replace(':', ' ')} \n"), on="")]
    )
    assert bool(find_problems(PLAN, Target(PLAN, RUN_INPUTS, NODES[0]), manifests, hosts)) is blocks
