"""What ``init`` makes of what hosts say: healthy, half dead, wholly dead, odd, and not to be restored at all."""

import json
import random
import shlex
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from runbook.base.errors import HostLocked, Refused
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts.programs.etcd import member_ids
from runbook.hosts.programs.member_database import StoredMember
from runbook.plan.file.problems import PlanErrors
from runbook.plan.plan import ApiServer
from runbook.plan.step import Command, Result
from runbook.snapshots.sources.copies.search import SEARCH_SCRIPT
from runbook.triage.plan_writing.draft import PUT_BACK_SCRIPT
from runbook.triage.plan_writing.validation import is_same_machine, make_draft
from tests.support.discovered_hosts import (
    IPS,
    Machine,
    Machines,
    cluster,
    draft_plan,
    json_of,
    places,
    report_backup,
    report_stray_manifest,
    seen_of,
    survey,
    with_edited_manifest,
    write_and_load,
)
from tests.support.golden import golden
from tests.support.healthy_cluster import NODES, PLAN, RUN, certificate, nodes_json

IDS = member_ids({node.name: node.peer_urls for node in PLAN.nodes}, RUN)
SNAPSHOT = SnapshotCandidate("file:///srv/etcd.db", "0" * 64, revision=4000)
HALF: dict[str, Any] = {"living": ("m1", "m2")}
DEAD: dict[str, Any] = {"api": False, "etcd": False}


def format_stored_member(name: str) -> str:
    """Return the member as a database holds it."""
    return json.dumps({"id": IDS[name], "peerURLs": [f"https://{IPS[name]}:2380"], "name": name}, separators=(",", ":"))


def require_texts_with(datum: str, texts: Iterable[str]) -> list[str]:
    """Return the texts that name the datum; there must be one."""
    found = [text for text in texts if datum in text]
    assert found, texts
    return found


def report_tool(name: str, *, path: str) -> str:
    return f"tool {name} {path}"


def report_distribution_file(path: str) -> str:
    return f"sign {path}"


def report_active_service(name: str) -> str:
    return f"service {name} active"


def report_lock(*, run: str, holder: str, now: int, last_sign_of_life: int) -> str:
    return f"now {now}\nlife {last_sign_of_life}\n\nlock {json.dumps({'run': run, 'holder': holder})}"


# The cluster lives.


def test_a_healthy_cluster_is_written_whole() -> None:
    config = "clusterName: prod-eu1\ncontrolPlaneEndpoint: api.prod:6443\n"
    fading = {"kube-system/bootstrap-token-x": 3, "kube-system/kubeadm-certs": 4}
    machines = cluster(m1={"secrets": {"default/known": 30, **fading}, "kubeadm": config})
    text, plan = write_and_load(machines, SNAPSHOT)
    assert plan.name == "prod-eu1"
    assert [(node.name, node.host, node.peer_urls, node.client_urls) for node in plan.nodes] == [
        (node.name, IPS[node.name], node.peer_urls, node.client_urls) for node in NODES
    ]
    assert plan.snapshot.source == "file:///srv/etcd.db"
    assert plan.snapshot.sha256 == "0" * 64
    assert [w.host for w in plan.workers] == ["10.0.1.50"]
    assert plan.verify.secrets == ("default/known",)
    assert plan.verify.rbac == ("clusterrole/cluster-admin",)
    assert plan.owner == "keep"
    assert plan.cluster.bump_revision == 1_000_000_000
    assert "the bump comes from the clock" in text
    assert "api.prod:6443" in text
    golden(*require_texts_with("3.5.24-0", text.splitlines()))
    assert draft_plan(machines, SNAPSHOT).warnings == []


def test_the_defaults_are_written_too() -> None:
    text, plan = write_and_load(cluster())
    for key in (
        "token",
        "markCompacted",
        "knownHostsFile",
        "connectTimeout",
        "etcdctl",
        "workspace",
        "timeouts",
        "pods",
    ):
        assert f"{key}:" in text
    usual = PLAN.nodes[0].paths
    assert {node.paths for node in plan.nodes} == {usual}


ONLY_SERVER = {"/server.crt": certificate("DNS:m1", usage="server")}
CLIENT = "/etc/kubernetes/pki/etcd/healthcheck-client"


@pytest.mark.parametrize("living", [pytest.param(True, id="etcd runs"), pytest.param(False, id="etcd is down")])
def test_a_client_s_pair_where_etcd_refuses_its_own(living: bool) -> None:
    machine = {"pki": ONLY_SERVER, "accepts": "healthcheck-client.crt", "etcd": living}
    draft = draft_plan(cluster(**dict.fromkeys(IPS, machine)))
    assert draft.paths.etcd_cert == f"{CLIENT}.crt"
    assert draft.paths.etcd_key == f"{CLIENT}.key"
    assert any("clientAuth" in text for text in draft.warnings)
    golden(*draft.notes("nodes"))


def test_the_plan_gets_the_client_certificate_of_a_user_if_etcd_has_authentication() -> None:
    """Etcd 3.5 tells its status to anybody."""
    draft = draft_plan(cluster(**{name: {"more": ("users",)} for name in IPS}))
    assert draft.paths.etcd_cert == f"{CLIENT}.crt"


def test_the_plan_warns_if_no_client_certificate_is_accepted() -> None:
    draft = draft_plan(cluster(**{name: {"pki": ONLY_SERVER, "accepts": "none"} for name in IPS}))
    assert draft.paths.etcd_cert.endswith("server.crt")
    assert any("etcdCert" in text for text in draft.warnings)


def test_questions_about_the_whole_cluster_go_to_only_one_host() -> None:
    machines = cluster()
    hosts = Machines({m.ip: m for m in machines})
    survey(hosts, places(machines))
    last = [w for asked in hosts.rounds for commands in asked.values() for c in commands for w in c.unmasked_argv()]
    assert len([w for w in last if w.endswith(("/secrets/", "/kubeadm-config"))]) == 2
    assert not any(c.changes for round_ in hosts.rounds for commands in round_.values() for c in commands)
    asked = [command for round_ in hosts.rounds for commands in round_.values() for command in commands]
    # Only the search for copies may take longer, because it must outlast its waits for hung mounts.
    assert max(command.timeout for command in asked if SEARCH_SCRIPT not in command.argv) <= 20
    assert max(command.timeout for command in asked) <= 60


@pytest.mark.parametrize(
    ("snapshot", "bump"),
    [
        pytest.param(4000, 1_000_000_000, id="a known revision"),
        pytest.param(None, 1_000_000_000, id="an unknown revision"),
    ],
)
def test_the_plan_keeps_the_default_bump_if_it_is_enough(snapshot: int | None, bump: int) -> None:
    assert draft_plan(cluster(), SnapshotCandidate("x", revision=snapshot)).bump == bump


@pytest.mark.parametrize(
    "snapshot", [pytest.param(4000, id="a known revision"), pytest.param(None, id="an unknown revision")]
)
def test_a_cluster_that_was_restored_before_gets_a_larger_bump(snapshot: int | None) -> None:
    machines = cluster(**{name: {"revision": 1_000_005_000} for name in IPS})
    draft = draft_plan(machines, SnapshotCandidate("x", revision=snapshot))
    assert (snapshot or 0) + draft.bump >= 2_000_005_000
    assert any("1000005000" in note for note in draft.notes("bump"))


@pytest.mark.parametrize(
    ("made", "snapshot", "secrets"),
    [
        pytest.param(30, 4000, ["default/known"], id="older than the snapshot"),
        pytest.param(30, None, [], id="the snapshot's revision is unknown"),
        pytest.param(4500, 4000, [], id="newer than the snapshot"),
    ],
)
def test_only_a_secret_that_is_certainly_in_the_snapshot_is_chosen_for_verification(
    made: int, snapshot: int | None, secrets: list[str]
) -> None:
    draft = draft_plan(cluster(m1={"secrets": {"default/known": made}}), SnapshotCandidate("x", revision=snapshot))
    assert draft.secrets == secrets
    assert draft.notes("secrets")


def test_a_living_member_that_no_host_holds() -> None:
    machines = cluster()[:2]
    draft = draft_plan(machines)
    assert [node.name for node in draft.nodes] == ["m1", "m2"]
    golden(*require_texts_with("https://10.0.1.12:2380", draft.warnings))
    assert draft.missing_addresses == ["10.0.1.12"]
    text, _ = write_and_load(machines)
    assert text.count("# WARNING: DANGER: ") == 1


def test_a_dead_member_that_no_host_holds() -> None:
    machines = cluster(**{n: {"extra": [json_of("m9", "10.0.1.99")]} for n in IPS})
    (warning,) = require_texts_with("m9", draft_plan(machines).warnings)
    assert "DANGER" not in warning
    golden(warning)


def test_learners_that_never_started() -> None:
    """One outside of the plan becomes no voter; one whose host is in the plan does, under the plan's name."""
    outside = {"ID": 98, "peerURLs": ["https://10.0.1.13:2380"], "isLearner": True}
    warned = draft_plan(cluster(**{n: {"extra": [outside]} for n in IPS})).warnings
    assert len(warned) == 1
    golden(*warned)
    machines = cluster()
    inside = {"ID": 98, "peerURLs": ["https://10.0.1.12:2380"], "isLearner": True}
    two = replace(PLAN, nodes=PLAN.nodes[:2])
    for m in machines:
        m.plan, m.living, m.extra, m.etcd = two, ("m1", "m2"), [inside], m.name != "m3"
    golden(*require_texts_with(": m3", draft_plan(machines).warnings))


def test_a_control_plane_node_that_no_host_is() -> None:
    def add_stranger(items: list[Any]) -> None:
        other = json.loads(json.dumps(items[0]).replace('"m1"', '"m9"').replace("10.0.1.10", "10.0.1.99"))
        items.append(other)

    machines = cluster(m1={"nodes": nodes_json(edit=add_stranger)})
    golden(*require_texts_with("m9", draft_plan(machines).warnings))


def test_an_api_server_that_talks_to_other_members_too() -> None:
    servers = ("--etcd-servers=https://127.0.0.1:2379", "--etcd-servers=https://127.0.0.1:2379,https://10.0.1.11:2379")
    draft = draft_plan(cluster(m1={"files": with_edited_manifest("m1", "kube-apiserver.yaml", servers)}))
    assert not any("--etcd-servers" in w for w in draft.warnings)
    assert any("--etcd-servers=" in text for text in draft.notes("node m1"))
    other = ("--etcd-servers=https://127.0.0.1:2379", "--etcd-servers=https://127.0.0.1:2379,https://10.0.9.9:2379")
    draft = draft_plan(cluster(m1={"files": with_edited_manifest("m1", "kube-apiserver.yaml", other)}))
    golden(*require_texts_with("--etcd-servers=", draft.warnings))


@pytest.mark.parametrize(
    "servers",
    [
        pytest.param("https://m1:2379,https://m2:2379,https://M3:2379", id="host names in any case"),
        pytest.param("https://10.0.1.12:2379", id="another member's address"),
    ],
)
def test_an_api_server_may_name_members_by_their_hosts_names(servers: str) -> None:
    change = ("--etcd-servers=https://127.0.0.1:2379", f"--etcd-servers={servers}")
    draft = draft_plan(cluster(m1={"files": with_edited_manifest("m1", "kube-apiserver.yaml", change)}))
    assert not any("--etcd-servers" in w for w in draft.warnings)
    assert any("--etcd-servers=" in text for text in draft.notes("node m1"))


def test_members_in_different_clusters() -> None:
    m1, *rest = PLAN.nodes
    other = replace(PLAN, nodes=(replace(m1, peer_urls=("https://10.0.1.10:2390",)), *rest))
    draft = draft_plan(cluster(m3={"plan": other}))
    golden(*require_texts_with("m1, m2", draft.warnings))
    golden(*require_texts_with("m1: ", draft.warnings))


# Paths, owners, tools.


def test_paths_are_those_of_the_hosts() -> None:
    data = ("path: /var/lib/etcd\n", "path: /data/etcd\n")
    wal = ("    - --snapshot-count=10000\n", "    - --snapshot-count=10000\n    - --wal-dir=/wal/etcd\n")
    mount = (
        "    - mountPath: /var/lib/etcd\n",
        "    - mountPath: /wal\n      name: w\n    - mountPath: /var/lib/etcd\n",
    )
    volume = ("  volumes:\n", "  volumes:\n  - hostPath:\n      path: /fast/wal\n    name: w\n")
    files = with_edited_manifest("m3", "etcd.yaml", data, wal, mount, volume)
    text, plan = write_and_load(cluster(m3={"files": files, "words": {"manifests": "/etc/kubelet.d"}}))
    m1, _, m3 = plan.nodes
    assert m1.paths.data_dir == "/var/lib/etcd"
    assert m3.paths.data_dir == "/data/etcd"
    assert m3.paths.wal_dir == "/fast/wal/etcd"
    assert m3.paths.manifests == "/etc/kubelet.d"
    own = ("paths:", "  manifests: /etc/kubelet.d", "  dataDir: /data/etcd", "  walDir: /fast/wal/etcd\n  workers:")
    assert "\n      ".join(own) in text


def test_a_data_directory_that_is_no_host_path() -> None:
    machines = cluster(
        m2={"files": with_edited_manifest("m2", "etcd.yaml", ("mountPath: /var/lib/etcd", "mountPath: /elsewhere"))}
    )
    golden(*require_texts_with("dataDir", draft_plan(machines).warnings))


def run_etcd_as_user(name: str, user: int = 1000) -> dict[str, str | None]:
    asked = f"  securityContext:\n    runAsUser: {user}\n    runAsGroup: {user}\n    seccompProfile:"
    return with_edited_manifest(name, "etcd.yaml", ("  securityContext:\n    seccompProfile:", asked))


def test_hosts_with_different_users_keep_their_owners() -> None:
    assert draft_plan(cluster(m2={"files": run_etcd_as_user("m2")})).owner == "keep"


def test_the_data_goes_to_the_user_of_etcd_although_root_has_the_directory() -> None:
    draft = draft_plan(cluster(**{n: {"files": run_etcd_as_user(n)} for n in IPS}))
    assert draft.owner == "1000:1000"
    assert draft.warnings == []


def test_where_no_old_data_is_the_manifest_says_whose_it_is() -> None:
    machines = cluster(**{n: {"files": run_etcd_as_user(n), "stat": "-", "etcd": False} for n in IPS})
    draft = draft_plan(machines)
    assert draft.owner == "1000:1000"
    golden(*draft.warnings)


def test_hosts_without_tools() -> None:
    assert not draft_plan(cluster(m2={"more": ["no tools"]})).warnings, "etcd's image has them"
    _, plan = write_and_load(cluster(m2={"more": ["no tools"]}))
    assert plan.tools.etcdutl == "etcdutl"
    golden(*require_texts_with("3.5.24", draft_plan(cluster(m2={"more": ["no tools", "no container"]})).warnings))


def test_what_a_restore_would_lack_is_named_with_its_package(tmp_path: Path) -> None:
    seen = seen_of(cluster(m2={"missing": "crictl\nss\n"}))
    (warning,) = make_draft(seen, SnapshotCandidate()).warnings
    assert "m2" in warning
    assert "cri-tools" in warning
    assert "iproute2" in warning
    (tmp_path / "crictl").touch()
    (warning,) = make_draft(seen, SnapshotCandidate(), upload=str(tmp_path)).warnings
    assert "crictl" not in warning
    assert "iproute2" in warning


def test_an_api_server_elsewhere_is_asked_there_and_written_into_the_plan() -> None:
    def move_api_server(name: str) -> dict[str, object]:
        flags = ("--secure-port=6443", f"--secure-port=8443\n    - --bind-address={IPS[name]}")
        return {"files": with_edited_manifest(name, "kube-apiserver.yaml", flags)}

    machines = cluster(m1=move_api_server("m1"), m2=move_api_server("m2"), m3={"up": False})
    assert [node.api_server for node in write_and_load(machines)[1].nodes] == [
        ApiServer(ip, 8443) for ip in IPS.values()
    ]
    hosts = Machines({m.ip: m for m in machines})
    survey(hosts, places(machines))
    assert any(
        "https://10.0.1.11:8443" in command.unmasked_argv()
        for asked in hosts.rounds
        for command in asked.get("10.0.1.11", ())
    )


def test_without_etcdctl_the_one_in_the_image_is_asked() -> None:
    seen = seen_of(cluster(**{n: {"more": ["no tools"]} for n in IPS}))
    assert all(host.roster.members for host in seen)
    assert all(host.statuses for host in seen)
    machines = cluster(**{n: {"more": ["no tools", "no container"]} for n in IPS})
    draft = draft_plan(machines)
    golden(*require_texts_with("(m1, m2, m3: ", draft.warnings))
    golden(*require_texts_with(" m1; ", write_and_load(machines)[0].splitlines()))


def test_the_api_servers_revision_counts_where_etcd_cannot_be_asked() -> None:
    nodes = nodes_json()
    assert '"resourceVersion": "1000000412"' in nodes
    draft = draft_plan(cluster(**{n: {"more": ["no tools", "no container"], "nodes": nodes} for n in IPS}), SNAPSHOT)
    assert draft.bump > 1_000_000_412 - 4000 + 500_000_000


def test_tools_outside_path_are_written_with_their_full_path() -> None:
    more = [
        "no tools",
        report_tool("etcdctl", path="/opt/bin/etcdctl"),
        report_tool("etcdutl", path="/opt/bin/etcdutl"),
    ]
    _, plan = write_and_load(cluster(**{n: {"more": more} for n in IPS}))
    assert plan.tools.etcdctl == "/opt/bin/etcdctl"
    assert plan.tools.etcdutl == "/opt/bin/etcdutl"


def test_tools_of_another_version() -> None:
    draft = draft_plan(cluster(m1={"version": "3.6.5"}))
    golden(*require_texts_with("3.6.5", draft.warnings))


def test_important_flags_of_the_api_server_are_noted_in_a_comment() -> None:
    flag = "    - --encryption-provider-config=/etc/kubernetes/enc.yaml\n    - --secure-port=6443"
    files = with_edited_manifest("m1", "kube-apiserver.yaml", ("    - --secure-port=6443", flag))
    text, _ = write_and_load(cluster(m1={"files": files}))
    assert "# kube-apiserver --encryption-provider-config=/etc/kubernetes/enc.yaml" in text


# Half dead.


def test_a_silent_host_is_written_from_what_the_others_say() -> None:
    text, plan = write_and_load(cluster(m1=HALF, m2=HALF, m3={"up": False}))
    silent = plan.nodes[2]
    assert silent.name == "m3"
    assert silent.host == "10.0.1.12"
    assert silent.peer_urls == ("https://10.0.1.12:2380",)
    golden(*require_texts_with("m3 (10.0.1.12)", text.splitlines()))
    golden(*require_texts_with("m1's", text.splitlines()))


def test_an_api_server_that_is_down_leaves_a_note() -> None:
    draft = draft_plan(cluster(**{n: {"api": False} for n in IPS}))
    assert draft.workers == []
    golden(*require_texts_with("connection refused", draft.notes("workers")))


def test_without_a_quorum_the_data_names_the_members() -> None:
    changes: dict[str, Any] = {
        "quorum": False,
        "written": f"{format_stored_member('m1')}\n{format_stored_member('m3')}\n",
        "api": False,
    }
    machines = cluster(m1=changes, m2=changes | {"written": ""}, m3={"up": False})
    draft = draft_plan(machines)
    assert [node.name for node in draft.nodes] == ["m1", "m2", "m3"]
    golden(*require_texts_with("m1", draft.notes("node m3")))


# Wholly dead.


def test_a_dead_cluster_is_written_from_its_manifests() -> None:
    machines = cluster(**{n: DEAD | {"dead": 4700} for n in IPS})
    text, plan = write_and_load(machines, SNAPSHOT)
    assert [node.name for node in plan.nodes] == ["m1", "m2", "m3"]
    golden(*require_texts_with(" 4700", text.splitlines()))
    assert plan.verify.secrets == ()
    assert plan.verify.rbac == ("clusterrole/cluster-admin",)
    golden(*require_texts_with("3.5.24-0", text.splitlines()))


def test_a_written_plan_names_a_bump_only_if_the_default_is_too_small() -> None:
    _, usual = write_and_load(cluster(), SNAPSHOT)
    assert usual.cluster.bump_may_grow
    _, restored_before = write_and_load(cluster(**{name: {"revision": 1_000_005_000} for name in IPS}), SNAPSHOT)
    assert restored_before.cluster.bump_revision > 2_000_000_000


def test_the_dead_data_may_demand_a_larger_bump() -> None:
    machines = cluster(**{n: DEAD | {"dead": 1_000_004_711} for n in IPS})
    assert draft_plan(machines, SNAPSHOT).bump + 4000 > 2_000_004_711


def test_a_cluster_of_which_nothing_is_left_says_so() -> None:
    machines = cluster(**{n: DEAD | {"db": False} for n in IPS})
    made, _ = write_and_load(machines, SNAPSHOT)
    golden(made[made.index("  cluster:") : made.index("bumpRevision:")].rstrip())


def test_an_etcd_that_began_anew_does_not_say_what_clients_have_seen() -> None:
    """After its data was lost, the kubelet starts an empty one. An earlier restore may have been far above it."""
    made = draft_plan(cluster(), replace(SNAPSHOT, revision=1_000_000_000))
    assert made.bump > 10**15


def test_the_snapshot_names_a_host_of_which_nobody_else_knows() -> None:
    machines = cluster(m1=DEAD, m2=DEAD, m3={"up": False})
    alone = draft_plan(machines)
    assert [node.name for node in alone.nodes] == ["m1", "m2"]
    golden(*require_texts_with("--host 10.0.1.12", alone.warnings))
    known = SnapshotCandidate("file:///x.db", members=(StoredMember("m3", ("https://10.0.1.12:2380",), ()),))
    draft = draft_plan(machines, known)
    assert draft.nodes[2].name == "m3"
    assert draft.nodes[2].client_urls == ("https://10.0.1.12:2379",)


def test_a_member_that_began_anew_does_not_hide_the_others() -> None:
    """An empty data directory makes kubeadm's first node a healthy cluster of one, which lists itself alone."""
    lone: dict[str, Any] = {"plan": replace(PLAN, nodes=PLAN.nodes[:1]), "living": ("m1",)}
    known = SnapshotCandidate(
        "file:///x.db", revision=4000, members=(StoredMember("m3", ("https://10.0.1.12:2380",), ()),)
    )
    draft = draft_plan(cluster(m1=lone, m2=DEAD, m3={"up": False}), known)
    assert [node.name for node in draft.nodes] == ["m1", "m2", "m3"]
    golden(*require_texts_with("m3 (10.0.1.12)", draft.warnings))
    golden(*require_texts_with("m2: ", draft.warnings))
    given = draft_plan(cluster(m1=lone, m2=DEAD)[:2], known)
    assert [node.name for node in given.nodes] == ["m1", "m2"]
    golden(*require_texts_with("https://10.0.1.12:2380", given.warnings))
    alone = draft_plan(cluster(m1=lone, m2={"up": False}, m3={"up": False})[::2], known)
    assert [node.name for node in alone.nodes] == ["m1", "m3"]
    golden(*require_texts_with("m3 (10.0.1.12)", alone.warnings))


def test_a_joined_member_names_the_first() -> None:
    first = "https://10.0.1.10:2380,m2=https://10.0.1.11:2380"
    files = with_edited_manifest(
        "m2", "etcd.yaml", ("initial-cluster=m1=https://10.0.1.11:2380", f"initial-cluster=m1={first}")
    )
    draft = draft_plan(cluster(m1={"up": False}, m2=DEAD | {"files": files}, m3={"up": False})[:2])
    assert [node.name for node in draft.nodes] == ["m2", "m1"]
    golden(*require_texts_with("m2", draft.notes("node m1")))


def test_a_name_that_nobody_knows_is_taken_for_no_member() -> None:
    """``--host cp1`` that cannot be resolved may be any host, and rather is a typing error."""
    machines = cluster(m1=HALF, m2=HALF, m3={"up": False})
    seen = [*seen_of(machines)]
    seen[2] = replace(seen[2], place=replace(seen[2].place, name="cp9", host="cp9"))
    assert [node.name for node in make_draft(seen, SnapshotCandidate(), {"cp9": set()}).nodes] == ["m1", "m2"]
    guessed = make_draft(seen, SnapshotCandidate(), {"cp9": {"192.0.2.9"}})
    assert [node.name for node in guessed.nodes] == ["m1", "m2", "m3"]
    golden(*require_texts_with("cp9", guessed.warnings))


def test_a_worker_that_is_silent_is_taken_for_no_member() -> None:
    worker = Machine("w1", up=False)
    draft = draft_plan([*cluster(m1=HALF, m2=HALF)[:2], worker])
    assert [node.name for node in draft.nodes] == ["m1", "m2"]
    assert [w.host for w in draft.workers] == ["10.0.1.50"]
    golden(*require_texts_with("--host 10.0.1.50", draft.warnings))


def test_manifests_put_aside_are_read_where_they_lie() -> None:
    files = with_edited_manifest("m1", "etcd.yaml")
    more = report_stray_manifest(path="/root/aside/etcd.yaml", text=files.pop("etcd.yaml") or "")
    draft = draft_plan(cluster(m1={"files": files, "more": more, "etcd": False}))
    assert [node.name for node in draft.nodes] == ["m1", "m2", "m3"]
    golden(*require_texts_with("/root/aside/etcd.yaml", draft.warnings))
    (back,) = draft.put_back_commands
    assert back.startswith("ssh ")
    words = shlex.split(shlex.split(back)[-1])
    manifests = "/etc/kubernetes/manifests"
    place = [
        "/var/lib/etcd/member/wal",
        "/root/aside/etcd.yaml",
        f"{manifests}/.etcd.yaml.part",
        f"{manifests}/etcd.yaml",
    ]
    assert words == ["sh", "-c", PUT_BACK_SCRIPT, *place]
    assert draft_plan(cluster()).put_back_commands == []


# Odd hosts.


@pytest.mark.parametrize(
    ("differs", "one"),
    [
        pytest.param({}, True, id="nothing differs"),
        pytest.param({"machine-id": "-"}, True, id="an unknown machine ID"),
        pytest.param({"machine-id": "another"}, True, id="another machine ID"),
        pytest.param({"boot": "another"}, False, id="another boot"),
        pytest.param({"hostname": "another"}, False, id="another host name"),
        pytest.param({"address": "10.9.9.9"}, False, id="another address"),
        pytest.param({"host-key": "ssh-ed25519 another"}, False, id="another host key"),
        pytest.param({"address": "-", "host-key": "-"}, True, id="only the boot identifies it"),
        pytest.param({"address": "-", "host-key": "-", "boot": "-"}, False, id="nothing identifies it"),
    ],
)
def test_two_hosts_are_the_same_machine_only_if_nothing_known_differs(differs: dict[str, str], *, one: bool) -> None:
    """One difference is enough, a machine-id is none; what nobody could read tells nothing."""
    (a,), (b,) = seen_of([Machine("m1")]), seen_of([Machine("m1", words=differs)])
    assert is_same_machine(a, b) == one
    assert is_same_machine(b, a) == one


def test_two_machines_of_one_name_are_refused() -> None:
    machines = cluster(m2={"files": with_edited_manifest("m2", "etcd.yaml", ("--name=m2", "--name=m1"))})
    with pytest.raises(Refused, match="member name m1") as caught:
        draft_plan(machines)
    golden(caught.value.reference, caught.value.message)


def test_a_worker_among_the_hosts() -> None:
    worker = Machine("w1", files={"kube-proxy.yaml.d": None})
    draft = draft_plan([*cluster(), worker])
    assert [w.host for w in draft.workers] == ["10.0.1.50"]
    golden(*require_texts_with("--host 10.0.1.50", draft.warnings))


@pytest.mark.parametrize(
    "says",
    [
        pytest.param("", id="nothing"),
        pytest.param("%PDF-1.4\x00\x1b[31m", id="binary data"),
        pytest.param("{}" * 5000, id="a very long line"),
        pytest.param("uid 0\n== manifests\nfile !!!\n", id="a malformed manifest"),
    ],
)
def test_a_host_that_answers_garbage_is_named(says: str) -> None:
    machines = cluster(m3={"says": says})
    text, plan = write_and_load(machines)
    assert [node.name for node in plan.nodes][:2] == ["m1", "m2"]
    assert "\x1b" not in text
    assert any("m3" in w or "10.0.1.12" in w for w in draft_plan(machines).warnings)


def test_a_login_that_is_not_root() -> None:
    with pytest.raises(Refused, match="1000") as caught:
        draft_plan([Machine("m1", words={"uid": "1000"})])
    golden(caught.value.reference, caught.value.message)


def test_odd_text_from_a_host_does_not_break_the_plan() -> None:
    machines = cluster(m1={"words": {"cluster": "a: b # c", "hostname": "x\ty"}}, m2={"words": {"cluster": "eu_1"}})
    _, plan = write_and_load(machines)
    assert plan.name == "kubernetes"  # m3's


def test_a_cluster_name_that_is_invalid_for_a_run_is_replaced_by_the_default() -> None:
    _, plan = write_and_load(cluster(**{n: {"words": {"cluster": "Prod_EU"}} for n in IPS}))
    assert plan.name == "restore"


def test_snapshots_on_hosts_are_named_where_none_was_given() -> None:
    backup = report_backup(path="/opt/backup/etcd 1.db", size=12 * 2**20, modified=1775743200)
    machines = cluster(m2={"backups": f"{backup}rubbish\n"})
    assert "# seen: host://m2/opt/backup/etcd 1.db, 12 MiB, 2026-04-09 14:00 UTC" in write_and_load(machines)[0]
    assert "seen: host" not in write_and_load(machines, SNAPSHOT)[0]


@pytest.mark.parametrize("seed", range(40))
def test_garbled_answers_give_a_plan_or_a_clean_error(seed: int) -> None:
    """Answers cut off, shuffled, with strange characters: an exception of any other kind would be a fault of ours."""
    chance = random.Random(seed)  # noqa: S311 - no secret depends on it
    strange = ["\0", '"', "{", "}", ":", "0", "-", "\n", " ", "é", "#", "\u2028", "\\ud800"]

    class Odd(Machine):
        def answer(self, command: Command) -> Result:
            found = super().answer(command)
            at = chance.randrange(len(found.out) + 1)
            kinds = [found.out[:at], found.out[:at] + chance.choice(strange) + found.out[at:], found.out[at:]]
            codes = [found.code, found.code, 1, 124, 127, None]
            return found if chance.random() < 0.7 else Result(chance.choice(codes), chance.choice(kinds), found.err)

    more: dict[str, Any] = {
        "kubeadm": "clusterName: x\n",
        "secrets": {"a/b": 3},
        "written": format_stored_member("m3"),
        "dead": 9,
    }
    alive: list[dict[str, Any]] = [
        {"etcd": chance.random() < 0.6, "api": chance.random() < 0.6, "up": chance.random() < 0.8} for _ in IPS
    ]
    try:
        text, plan = write_and_load([Odd(name, **more, **live) for name, live in zip(IPS, alive, strict=True)])
    except Refused, HostLocked, PlanErrors:
        return
    assert plan.nodes
    assert all(c.isprintable() or c == "\n" for c in text)


def test_an_invalid_peer_url_in_the_member_list_is_a_plan_error() -> None:
    m3 = replace(PLAN.nodes[2], peer_urls=("https://[10.0.1.12:2380",), client_urls=())
    odd = replace(PLAN, nodes=(*PLAN.nodes[:2], m3))
    half = HALF | {"plan": odd, "nodes": nodes_json()}
    with pytest.raises(PlanErrors, match="peerURLs"):
        write_and_load(cluster(m1=half, m2=half, m3={"up": False}))


# No plan at all.


def test_the_draft_is_refused_if_no_host_answers() -> None:
    with pytest.raises(Refused) as told:
        draft_plan(cluster(**{n: {"up": False} for n in IPS}))
    assert "10.0.1.10, 10.0.1.11, 10.0.1.12: no answer within 10 s" in told.value.message
    assert told.value.code == 3


def test_an_external_etcd_is_refused() -> None:
    servers = ("--etcd-servers=https://127.0.0.1:2379", "--etcd-servers=https://e1:2379,https://e2:2379")
    files = with_edited_manifest("m1", "kube-apiserver.yaml", servers)
    del files["etcd.yaml"]
    with pytest.raises(Refused, match="--etcd-servers=https://e1:2379,https://e2:2379") as caught:
        draft_plan([Machine("m1", files=files), *cluster()[1:]])
    golden(caught.value.reference, caught.value.message)


def test_an_api_server_that_names_all_members_has_no_external_etcd() -> None:
    """Its etcd.yaml was lost: that is what is told."""
    every = ",".join(f"https://{ip}:2379" for ip in IPS.values())
    files = with_edited_manifest(
        "m1", "kube-apiserver.yaml", ("--etcd-servers=https://127.0.0.1:2379", f"--etcd-servers={every}")
    )
    del files["etcd.yaml"]
    with pytest.raises(Refused, match=r"etcd\.yaml: 10\.0\.1\.10") as caught:
        draft_plan([Machine("m1", files=files), *cluster()[1:]])
    golden(caught.value.reference, caught.value.message)
    with pytest.raises(Refused) as caught:
        draft_plan([Machine("m1", files=files, more=[report_active_service("etcd")]), *cluster()[1:]])
    golden(caught.value.reference, caught.value.message)


@pytest.mark.parametrize(
    "more",
    [
        pytest.param(report_distribution_file("/etc/rancher/k3s"), id="k3s"),
        pytest.param(report_distribution_file("/var/lib/rancher/rke2"), id="RKE2"),
        pytest.param(report_distribution_file("/etc/eks"), id="EKS"),
        pytest.param(report_distribution_file("/home/kubernetes/kube-env"), id="GKE"),
        pytest.param(report_distribution_file("/opt/azure/containers"), id="AKS"),
        pytest.param(report_active_service("etcd"), id="etcd as a service of the host"),
    ],
)
def test_other_distributions_are_refused_by_name(more: str) -> None:
    with pytest.raises(Refused) as caught:
        draft_plan([Machine("w1", files={"other.yaml": "x"}, more=[more])])
    golden(caught.value.reference, caught.value.message)


def test_no_manifest_anywhere() -> None:
    with pytest.raises(Refused, match="/etc/kubernetes/manifests") as caught:
        draft_plan([Machine("w1", files={"other.yaml": "x"})])
    golden(caught.value.reference, caught.value.message)


@pytest.mark.parametrize(
    ("old", "new", "why"),
    [
        pytest.param("- etcd\n", "- sh\n", r"\(sh", id="a shell as the command"),
        pytest.param("kind: Pod", "kind: Pad", "Pad", id="not a Pod"),
    ],
)
def test_an_etcd_manifest_of_another_kind(old: str, new: str, why: str) -> None:
    with pytest.raises(Refused, match=why) as caught:
        draft_plan(cluster(m1={"files": with_edited_manifest("m1", "etcd.yaml", (old, new))}))
    golden(caught.value.reference, caught.value.message)


CLIENTS = "--advertise-client-urls=https://10.0.1.10:2379"
NAME = "--name=m1"


@pytest.mark.parametrize(
    ("old", "new", "named"),
    [
        pytest.param(
            CLIENTS,
            "--advertise-client-urls=https://127.0.0.1:2379",
            "--advertise-client-urls",
            id="a loopback address",
        ),
        pytest.param(
            CLIENTS,
            "-advertise-client-urls=http://0.0.0.0:2379",
            "-advertise-client-urls",
            id="the wildcard address after a single dash",
        ),
        pytest.param(
            CLIENTS, f"{CLIENTS},https://[::1]:2379", "--advertise-client-urls", id="IPv6 loopback as a second address"
        ),
        pytest.param(
            CLIENTS, "--advertise-client-urls=https://localhost:2379", "--advertise-client-urls", id="localhost"
        ),
        pytest.param(NAME, "--config-file=/srv/etcd/etcd.yml", "--config-file", id="a config file that is not mounted"),
        pytest.param(
            NAME,
            "-config-file\n    - /etc/etcd.conf",
            "-config-file",
            id="a config file after a single dash and as a separate word",
        ),
        pytest.param(NAME, "--name=$(NODE_NAME)", "--name", id="a variable as the name"),
        pytest.param(NAME, "-name=$(POD_IP)", "-name", id="a variable as the name after a single dash"),
    ],
)
def test_what_makes_no_plan_is_named_with_its_host(old: str, new: str, named: str) -> None:
    with pytest.raises(Refused) as caught:
        draft_plan(cluster(m1={"files": with_edited_manifest("m1", "etcd.yaml", (old, new))}))
    assert f"10.0.1.10: {named}" in caught.value.message
    golden(caught.value.reference, caught.value.message)
    assert caught.value.message.count("10.0.1.10: ") == 1
    assert "root@10.0.1.10 vi /etc/kubernetes/manifests/etcd.yaml" in caught.value.next[0]


@pytest.mark.parametrize(
    "url",
    [
        pytest.param("https://127.0.0.1:2379", id="loopback"),
        pytest.param("http://0.0.0.0:2379", id="any IPv4 address"),
        pytest.param("https://[::]:2379", id="any IPv6 address"),
    ],
)
def test_one_member_alone_may_advertise_the_loopback(url: str) -> None:
    """Nobody else must reach it. If it advertises no address at all, it is asked where it listens."""
    one = replace(PLAN, nodes=PLAN.nodes[:1])
    files = with_edited_manifest("m1", "etcd.yaml", (CLIENTS, f"--advertise-client-urls={url}"))
    machine = Machine("m1", plan=one, living=("m1",), files=files)
    assert draft_plan([machine]).nodes[0].client_urls == ("https://127.0.0.1:2379",)


def test_a_host_whose_manifests_another_run_has_parked() -> None:
    files = with_edited_manifest("m1", "etcd.yaml")
    del files["etcd.yaml"]
    lock = report_lock(
        run="prod-20260409t140000z-0a1b", holder="ann@desk", now=1775743200, last_sign_of_life=1775743190
    )
    with pytest.raises(HostLocked, match=r"prod-20260409t140000z-0a1b.* ann@desk") as caught:
        draft_plan(cluster(m1={"files": files, "lock": lock}))
    assert caught.value.next[-1].startswith("runbook adopt --host root@10.0.1.10 --run prod-20260409t140000z-0a1b")
    golden(*require_texts_with("ann@desk", draft_plan(cluster(m1={"lock": lock})).warnings))


def test_the_refusal_names_a_place_that_hid_from_the_search_for_a_moved_manifest() -> None:
    with pytest.raises(Refused, match="did not finish in /root/nfs"):
        draft_plan([Machine("w1", files={"other.yaml": "x"}, more=["slow /root/nfs"])])


def test_a_kubeadm_host_on_azure_without_its_manifests_is_not_aks() -> None:
    with pytest.raises(Refused) as caught:
        draft_plan(
            [Machine("w1", files={"other.yaml": "x"}, more=[report_distribution_file("/etc/kubernetes/azure.json")])]
        )
    assert caught.value.reference == "no-etcd-manifest"
