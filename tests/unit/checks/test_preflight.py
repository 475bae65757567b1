"""The checks before a restore pass on healthy hosts; what needs more than a case in ``cases/``."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.checks.preflight import (
    client_access,
    distribution,
)
from runbook.cluster.ports import REACH_SCRIPT
from runbook.model.finding import Finding, Severity
from runbook.model.plan import Cluster, Paths, Plan
from runbook.model.step import Result, Target
from runbook.supervisors.static_pods import manifest_files
from runbook.survey import peers
from tests.support.broken_clusters import (
    THERE,
    ends_with,
    etcdctl_says,
    no_etcd,
    with_certificates,
)
from tests.support.check_lists import all_checks
from tests.support.golden import golden
from tests.support.healthy_cluster import (
    NODES,
    PLAN,
    Change,
    certificate,
    change_answer,
    findings,
    fixed_answer,
    manifest,
    manifests_output,
    not_ok,
    status_json,
    with_bump,
)
from tools import docs

BLOCKS, WARNS = Severity.BLOCKS, Severity.WARNS


def unreachable(text: str) -> Change:
    """What m2 says of m3's peer port."""
    return change_answer(REACH_SCRIPT, fixed_answer(f"0 10.0.1.10 2380 \n{text}\n"))


@pytest.mark.slow
@pytest.mark.parametrize("plan", [PLAN, THERE, replace(PLAN, owner="etcd:etcd")], ids=["local", "on a node", "owner"])
def test_all_preflight_checks_pass_on_healthy_hosts(plan: Plan) -> None:
    reported_findings = findings(plan=plan)
    assert not_ok(reported_findings) == []
    assert {finding.check for finding in reported_findings} == {
        check.id() for check in all_checks("preflight") if check.applies(plan)
    }


@pytest.mark.slow
def test_a_given_token_is_not_called_new_where_no_etcd_can_be_asked() -> None:
    """Kubeadm's manifest has no token of an earlier restore: only the living cluster's id tells of one."""
    plan = replace(PLAN, cluster=Cluster(token="mine"))
    asked = [finding for finding in findings(plan=plan) if finding.check == "Token"]
    assert {f.severity for f in asked} == {Severity.OK}
    dead = [finding for finding in findings(no_etcd(), plan=plan) if finding.check == "Token"]
    assert {(finding.host, finding.severity) for finding in dead if finding.severity is not Severity.OK}, (
        "at least where etcd did not answer"
    )
    golden(*(finding.saw for finding in dead if finding.severity is WARNS))


@pytest.mark.slow
def test_a_lost_manifest_does_not_make_an_external_etcd() -> None:
    """Somebody has parked etcd.yaml by hand: that is what is told, and not that etcd is elsewhere."""
    own = manifest(NODES[1], "kube-apiserver")
    servers = ",".join(node.client_urls[0] for node in NODES)

    def refused(api: str) -> bool:
        signs = change_answer(distribution.SIGNS_SCRIPT, fixed_answer("pod kube-apiserver\n"))
        files = change_answer(manifest_files.READ_SCRIPT, fixed_answer(manifests_output({"kube-apiserver.yaml": api})))
        return any(finding.check == "Distribution" for finding in not_ok(findings(signs, files)))

    assert not refused(own)
    assert not refused(own.replace("servers=https://127.0.0.1:2379", "servers\n    - https://127.0.0.1:2379"))
    assert not refused(own.replace("servers=https://127.0.0.1:2379", f"servers={servers}"))
    assert refused(own.replace("//127.0.0.1", "//10.0.0.7"))


def peer_ports(*changes: Change, silent: Sequence[str] = ()) -> list[Finding]:
    return [finding for finding in findings(*changes, silent=silent) if finding.check == "PeerPorts"]


def refusing(name: str, on: str) -> Change:
    """One host gets no connection to the peer port of another, or to its own: it is refused."""
    pair = f"{PLAN.node(name).peer_urls[0].removeprefix('https://').replace(':', ' ')} "

    def answer(_: Target, result: Result) -> Result:
        refused = f"1 {pair}bash: connect: Connection refused"
        return Result(0, "".join(f"{refused if pair in row else row}\n" for row in result.out.splitlines()))

    return change_answer(REACH_SCRIPT, answer, on)


ALL_REFUSED = [refusing(name, on="") for name in ("m1", "m2", "m3")]


def test_refused_peer_ports_of_a_dead_cluster_and_the_port_of_a_silent_host_do_not_block() -> None:
    dead = peer_ports(no_etcd(), *ALL_REFUSED)
    assert not_ok(dead) == []
    assert "m1, m3" in dead[1].saw
    golden(dead[1].saw)
    assert not_ok(peer_ports(unreachable("124 10.0.1.12 2380 "), silent=["m3"])) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "blocked"),
    [
        ([no_etcd(), refusing("m3", on="m2"), refusing("m3", on="m3")], {"m2"}),
        ([no_etcd(), refusing("m3", on="m1"), refusing("m3", on="m2")], {"m1", "m2"}),
        (
            [
                no_etcd(),
                *ALL_REFUSED,
                change_answer(ends_with("status", "-w", "json"), fixed_answer(status_json(PLAN, ["m3"])), "m3"),
            ],
            {"m1", "m2"},
        ),
        ([no_etcd(), *ALL_REFUSED, change_answer(REACH_SCRIPT, fixed_answer("none\n"), "m3")], set()),
    ],
    ids=["m1 gets through", "m3 itself gets through", "its etcd answers m3", "m3 has no bash"],
)
def test_a_refused_peer_port_blocks_if_the_etcd_behind_it_is_running(changes: list[Change], blocked: set[str]) -> None:
    reported_findings = not_ok(peer_ports(*changes))
    assert {finding.host for finding in reported_findings} == blocked
    assert all(f"m3 at 10.0.1.12:2380 ({peers.REFUSED})" in finding.saw for finding in reported_findings)


def test_the_reference_page_of_the_checks_is_up_to_date() -> None:
    page = (Path(__file__).parents[3] / "docs/reference/checks.md").read_text()
    assert page == docs.page(), "run: make docs"


@pytest.mark.slow
def test_a_plan_may_name_a_certificate_of_a_client() -> None:
    """It need not be valid for any address, and is not compared with what etcd itself uses."""
    pki = "/etc/kubernetes/pki"
    for stem in (f"{pki}/etcd/healthcheck-client", f"{pki}/apiserver-etcd-client"):
        paths = Paths(etcd_cert=f"{stem}.crt", etcd_key=f"{stem}.key")
        plan = replace(PLAN, nodes=tuple(replace(node, paths=paths) for node in PLAN.nodes))
        client = certificate("DNS:client", usage="client")
        assert not_ok(findings(with_certificates({stem + ".crt": client}, on=""), plan=plan)) == []
        own = with_certificates({stem + ".crt": client, "/server.crt": certificate("DNS:other")}, on="")
        reported_findings = not_ok(findings(own, plan=plan))
        assert {finding.check for finding in reported_findings} == {"Certificates"}, (
            "etcd's own certificate is still looked at"
        )


def test_half_a_pair_is_not_a_certificate_of_a_client() -> None:
    paths = Paths(etcd_cert="/etc/kubernetes/pki/etcd/healthcheck-client.crt")
    plan = replace(PLAN, nodes=tuple(replace(node, paths=paths) for node in PLAN.nodes))
    assert "EtcdManifest" in {finding.check for finding in not_ok(findings(plan=plan)) if finding.severity is BLOCKS}


@pytest.mark.slow
def test_a_dead_cluster_is_no_fault_of_the_commands() -> None:
    dead = [
        "Error: context deadline exceeded",
        "dial tcp 10.0.1.10:2379: connect: connection refused",
        "rpc error: code = Unavailable desc = etcdserver: request timed out",
        "failed to write client preface: write: connection reset by peer",
        "etcdserver: no leader",
    ]
    for verdict in dead:
        changes = [
            no_etcd(),
            *etcdctl_says(verdict, on=""),
            change_answer(client_access.TRY_CERTIFICATES_SCRIPT, fixed_answer("silent /x "), on=""),
        ]
        reported_findings = not_ok(findings(*changes))
        assert not {"StepCommands", "ClientCertificate"} & {finding.check for finding in reported_findings}, verdict


def test_an_etcd_that_refuses_the_certificates_is_no_dead_cluster() -> None:
    refused = fixed_answer(
        "", 1, '{"error":"... tls: failed to verify certificate: x509: certificate signed by unknown authority\\""}'
    )
    reported_findings = not_ok(
        findings(
            change_answer(
                lambda words: "member" in words or ("endpoint" in words and "status" in words), refused, on=""
            )
        )
    )
    members = [finding for finding in reported_findings if finding.check == "Members"]
    assert [(f.host, f.severity) for f in members] == [("", WARNS)]
    assert "m1: tls: failed to verify certificate" in members[0].saw


def test_an_etcd_that_began_anew_does_not_prove_the_bump() -> None:
    """After its data was lost, the kubelet starts an empty one: clients may have seen far higher revisions."""
    status = change_answer(
        ends_with("endpoint", "status", "-w", "json"), fixed_answer(status_json(PLAN, revision=7)), on=""
    )
    [finding] = [each_finding for each_finding in findings(status) if each_finding.check == "Bump"]
    assert finding.severity is WARNS
    golden(finding.saw)
    bump = int(finding.do.rpartition(" ")[2])
    [finding] = [
        each_finding for each_finding in findings(status, plan=with_bump(PLAN, bump)) if each_finding.check == "Bump"
    ]
    assert finding.severity is Severity.OK
