"""The checks before a restore: they pass on healthy hosts, and handle situations too complex for ``cases/``.

`findings(*changes)` runs all checks against three fake healthy hosts, m1 to m3. Each change replaces the answer to a
command on the host that `on` names: m2 by default, and all hosts for `on=""`. `no_etcd()` is the change in which no
etcd answers. In a finding, `saw` is the observation and `do` is the advice. `golden` compares text with
golden/preflight.txt.
"""

from collections.abc import Sequence
from dataclasses import replace

import pytest

from runbook.control_plane.facts import peers
from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.hosts.programs.ports import REACH_SCRIPT
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Cluster, Paths, Plan
from runbook.plan.step import Result, Target
from runbook.restore.checks.preflight import client_access, distribution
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

BLOCKS, WARNS = Severity.BLOCKS, Severity.WARNS


def m2_reports_for_m3(line: str) -> Change:
    """Let m2 reach m1's peer port, and report this line for m3's.

    A line is "EXIT_CODE ADDRESS PORT MESSAGE". The exit code 124 means a timeout.
    """
    return change_answer(REACH_SCRIPT, fixed_answer(f"0 10.0.1.10 2380 \n{line}\n"))


@pytest.mark.slow
@pytest.mark.parametrize("plan", [PLAN, THERE, replace(PLAN, owner="etcd:etcd")], ids=["local", "on a node", "owner"])
def test_all_preflight_checks_pass_on_healthy_hosts(plan: Plan) -> None:
    """In the plan THERE, the snapshot is a file on m2."""
    reported_findings = findings(plan=plan)
    assert not_ok(reported_findings) == []
    assert {finding.check for finding in reported_findings} == {
        check.id() for check in all_checks("preflight") if check.applies(plan)
    }


@pytest.mark.slow
def test_a_given_token_is_not_called_new_where_no_etcd_can_be_asked() -> None:
    """Only the ID of a running cluster shows whether the plan's cluster token was used before.

    kubeadm's manifest does not record the token of an earlier restore. So if etcd is down, the check must warn.
    """
    plan = replace(PLAN, cluster=Cluster(token="mine"))
    with_etcd_up = [finding for finding in findings(plan=plan) if finding.check == "Token"]
    assert {finding.severity for finding in with_etcd_up} == {Severity.OK}
    with_etcd_down = [finding for finding in findings(no_etcd(), plan=plan) if finding.check == "Token"]
    assert {(finding.host, finding.severity) for finding in with_etcd_down if finding.severity is not Severity.OK}, (
        "the check must not pass if etcd does not answer"
    )
    golden(*(finding.saw for finding in with_etcd_down if finding.severity is WARNS))


@pytest.mark.slow
def test_a_missing_etcd_manifest_is_not_mistaken_for_an_external_etcd() -> None:
    """Somebody has moved etcd.yaml away. etcd counts as external only if the API server uses an unknown address."""
    api_manifest = manifest(NODES[1], "kube-apiserver")
    servers = ",".join(node.client_urls[0] for node in NODES)

    def is_external(manifest_text: str) -> bool:
        """Return whether the cluster is refused as having an external etcd, given the API server's manifest."""
        signs = change_answer(distribution.SIGNS_SCRIPT, fixed_answer("pod kube-apiserver\n"))
        files = change_answer(
            manifest_files.READ_SCRIPT, fixed_answer(manifests_output({"kube-apiserver.yaml": manifest_text}))
        )
        return any(finding.check == "Distribution" for finding in not_ok(findings(signs, files)))

    assert not is_external(api_manifest)
    assert not is_external(
        api_manifest.replace("servers=https://127.0.0.1:2379", "servers\n    - https://127.0.0.1:2379")
    )
    assert not is_external(api_manifest.replace("servers=https://127.0.0.1:2379", f"servers={servers}"))
    assert is_external(api_manifest.replace("//127.0.0.1", "//10.0.0.7"))


def peer_ports(*changes: Change, silent: Sequence[str] = ()) -> list[Finding]:
    return [finding for finding in findings(*changes, silent=silent) if finding.check == "PeerPorts"]


def refusing(name: str, on: str) -> Change:
    """Let the host ``on`` get "Connection refused" from the peer port of the host ``name``."""
    address_and_port = f"{PLAN.node(name).peer_urls[0].removeprefix('https://').replace(':', ' ')} "

    def answer(_: Target, result: Result) -> Result:
        refused = f"1 {address_and_port}bash: connect: Connection refused"
        return Result(0, "".join(f"{refused if address_and_port in row else row}\n" for row in result.out.splitlines()))

    return change_answer(REACH_SCRIPT, answer, on)


ALL_REFUSED = [refusing(name, on="") for name in ("m1", "m2", "m3")]


@pytest.mark.slow
def test_refused_peer_ports_of_a_dead_cluster_and_the_port_of_a_silent_host_do_not_block() -> None:
    with_etcd_down = peer_ports(no_etcd(), *ALL_REFUSED)
    assert not_ok(with_etcd_down) == []
    finding_of_m2 = with_etcd_down[1]
    assert "m1, m3" in finding_of_m2.saw
    golden(finding_of_m2.saw)
    assert not_ok(peer_ports(m2_reports_for_m3("124 10.0.1.12 2380 "), silent=["m3"])) == []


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
    """If anything shows that m3's etcd is running, a refused connection points to a firewall."""
    reported_findings = not_ok(peer_ports(*changes))
    assert {finding.host for finding in reported_findings} == blocked
    assert all(f"m3 at 10.0.1.12:2380 ({peers.REFUSED})" in finding.saw for finding in reported_findings)


@pytest.mark.slow
def test_a_plan_may_name_a_certificate_of_a_client() -> None:
    """A client certificate need not be valid for any address, and is not compared with etcd's own certificate."""
    pki = "/etc/kubernetes/pki"
    for stem in (f"{pki}/etcd/healthcheck-client", f"{pki}/apiserver-etcd-client"):
        paths = Paths(etcd_cert=f"{stem}.crt", etcd_key=f"{stem}.key")
        plan = replace(PLAN, nodes=tuple(replace(node, paths=paths) for node in PLAN.nodes))
        client = certificate("DNS:client", usage="client")
        assert not_ok(findings(with_certificates({stem + ".crt": client}, on=""), plan=plan)) == []
        wrong_server_certificate = with_certificates(
            {stem + ".crt": client, "/server.crt": certificate("DNS:other")}, on=""
        )
        reported_findings = not_ok(findings(wrong_server_certificate, plan=plan))
        assert {finding.check for finding in reported_findings} == {"Certificates"}, (
            "etcd's own certificate is still checked"
        )


@pytest.mark.slow
def test_a_client_certificate_without_its_key_blocks_the_run() -> None:
    paths = Paths(etcd_cert="/etc/kubernetes/pki/etcd/healthcheck-client.crt")
    plan = replace(PLAN, nodes=tuple(replace(node, paths=paths) for node in PLAN.nodes))
    assert "EtcdManifest" in {finding.check for finding in not_ok(findings(plan=plan)) if finding.severity is BLOCKS}


@pytest.mark.slow
def test_a_dead_cluster_does_not_fail_the_checks_of_etcdctl_and_its_certificate() -> None:
    """Errors that only mean that etcd is down are not blamed on etcdctl or on the client certificate."""
    errors = [
        "Error: context deadline exceeded",
        "dial tcp 10.0.1.10:2379: connect: connection refused",
        "rpc error: code = Unavailable desc = etcdserver: request timed out",
        "failed to write client preface: write: connection reset by peer",
        "etcdserver: no leader",
    ]
    for error in errors:
        changes = [
            no_etcd(),
            *etcdctl_says(error, on=""),
            change_answer(client_access.TRY_CERTIFICATES_SCRIPT, fixed_answer("silent /x "), on=""),
        ]
        reported_findings = not_ok(findings(*changes))
        assert not {"StepCommands", "ClientCertificate"} & {finding.check for finding in reported_findings}, error


@pytest.mark.slow
def test_a_tls_error_is_not_mistaken_for_a_dead_cluster() -> None:
    tls_error = fixed_answer(
        "", 1, '{"error":"... tls: failed to verify certificate: x509: certificate signed by unknown authority\\""}'
    )
    reported_findings = not_ok(
        findings(
            change_answer(
                lambda words: "member" in words or ("endpoint" in words and "status" in words), tls_error, on=""
            )
        )
    )
    members = [finding for finding in reported_findings if finding.check == "Members"]
    assert [(finding.host, finding.severity) for finding in members] == [("", WARNS)]
    assert "m1: tls: failed to verify certificate" in members[0].saw


@pytest.mark.slow
def test_an_etcd_that_began_anew_does_not_prove_the_bump() -> None:
    """If etcd's revision is below the snapshot's, the check cannot tell whether the revision bump is large enough.

    After a loss of data, the kubelet starts an empty etcd. Clients may have seen far higher revisions than it has.
    """
    status = change_answer(
        ends_with("endpoint", "status", "-w", "json"), fixed_answer(status_json(PLAN, revision=7)), on=""
    )
    [finding] = [each_finding for each_finding in findings(status) if each_finding.check == "Bump"]
    assert finding.severity is WARNS
    golden(finding.saw)
    # The advice ends with a larger bump. With that bump in the plan, the check passes.
    advised_bump = int(finding.do.rpartition(" ")[2])
    [finding] = [
        each_finding
        for each_finding in findings(status, plan=with_bump(PLAN, advised_bump))
        if each_finding.check == "Bump"
    ]
    assert finding.severity is Severity.OK
