"""The checks of a snapshot's content: on crafted snapshots and crafted answers; their shell texts by a real ``sh``."""

import base64
import gzip
import json
import os
import subprocess
import time
from concurrent.futures import Future
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.hosts.commands import read_only_script
from runbook.hosts.programs.key_listing import CONSTANTLY_WRITTEN_KINDS, LIST_SCRIPT
from runbook.plan.finding import Severity
from runbook.plan.plan import Cluster, Verify
from runbook.plan.step import Result
from runbook.restore.checks.preflight import running_keys, snapshot_content
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.sources.opening import flaws, opener
from runbook.snapshots.sources.opening.flaws import Flawed, Use
from runbook.snapshots.sources.opening.opener import open_snapshot
from tests.support.broken_clusters import etcd_yaml, no_etcd
from tests.support.check_cases import mask_times
from tests.support.cluster_data import CONFIG, empty_cluster_keys, objects
from tests.support.golden import golden
from tests.support.healthy_cluster import (
    MEMBER,
    PLAN,
    RUN_INPUTS,
    Change,
    Fetching,
    change_answer,
    findings,
    fixed_answer,
    listing,
    not_ok,
)
from tests.support.snapshot_content import POD, findings_of_check, plan_with_history
from tests.support.snapshot_file import snapshot

pytestmark = pytest.mark.slow

OK, WARNS, BLOCKS = Severity.OK, Severity.WARNS, Severity.BLOCKS
LEASE = b"/registry/leases/kube-node-lease/m1"


# --- what it holds ---


def test_a_snapshot_without_a_live_key_blocks(tmp_path: Path) -> None:
    (finding,) = findings_of_check(
        "SnapshotContent", plan=plan_with_history(tmp_path, [(2, POD, b"v"), (3, POD, None)])
    )
    assert finding.severity == BLOCKS
    assert finding.host == ""
    golden(finding.saw)


def test_a_snapshot_without_kubernetes_keys_warns(tmp_path: Path) -> None:
    (finding,) = findings_of_check(
        "SnapshotContent", plan=plan_with_history(tmp_path, [(i, b"/calico/%d" % i, b"v") for i in range(2, 20)])
    )
    assert finding.severity is WARNS
    golden(finding.saw)


@pytest.mark.parametrize(
    "bucket",
    [
        pytest.param({"cluster": {b"clusterVersion": b"3.6.0"}}, id="by its cluster version"),
        pytest.param({"meta": {b"storageVersion": b"3.6.0"}}, id="by its storage version"),
    ],
)
def test_a_snapshot_of_another_etcd_version_warns_on_every_host(
    tmp_path: Path, bucket: dict[str, dict[bytes, bytes]]
) -> None:
    reported_findings = not_ok(
        findings_of_check("SnapshotContent", plan=plan_with_history(tmp_path, [(2, CONFIG, b"v")], **bucket))
    )
    assert {(finding.host, finding.severity) for finding in reported_findings} == {
        (host, WARNS) for host in ("m1", "m2", "m3")
    }
    (saw,) = {finding.saw for finding in reported_findings}
    golden(saw)
    dead = not_ok(
        findings_of_check("SnapshotContent", no_etcd(), plan=plan_with_history(tmp_path, [(2, CONFIG, b"v")], **bucket))
    )
    assert {finding.saw for finding in dead} == {finding.saw for finding in reported_findings}  # by the image then


@pytest.mark.parametrize(
    ("taken", "host", "severity"),
    [
        pytest.param("3.7", "3.6", BLOCKS, id="newer than a host with 3.6"),
        pytest.param("3.10", "3.7", BLOCKS, id="newer by a two-digit version"),
        pytest.param("3.7", "3.5", WARNS, id="newer than a host with 3.5"),
        pytest.param("3.5", "3.7", WARNS, id="older than the host"),
    ],
)
@pytest.mark.parametrize(
    ("bucket", "key"),
    [
        pytest.param("cluster", b"clusterVersion", id="cluster version"),
        pytest.param("meta", b"storageVersion", id="storage version"),
    ],
)
def test_a_snapshot_that_etcd_would_refuse_blocks(tmp_path: Path, taken, host, severity, bucket, key) -> None:
    plan = plan_with_history(tmp_path, [(2, CONFIG, b"v")], **{bucket: {key: f"{taken}.0".encode()}})
    reported_findings = findings_of_check("SnapshotContent", no_etcd(), etcd_yaml("3.5.24-0", f"{host}.5-0"), plan=plan)
    assert [finding.severity for finding in reported_findings if finding.host == "m2"] == [severity]


@pytest.mark.parametrize(
    ("keys", "is_empty"),
    [
        pytest.param(empty_cluster_keys(), True, id="started empty"),
        pytest.param(objects("leases", 4), True, id="only Leases"),
        pytest.param(empty_cluster_keys() | {CONFIG: b"{}"}, False, id="with kubeadm's ConfigMap"),
        pytest.param(objects("secrets", 1), False, id="with a Secret"),
    ],
)
@pytest.mark.parametrize("node", [pytest.param(None, id="on this machine"), pytest.param("m2", id="on a host")])
def test_a_snapshot_of_an_empty_cluster_is_named(tmp_path: Path, keys, is_empty, node) -> None:
    plan = plan_with_history(tmp_path, [(number, *pair) for number, pair in enumerate(keys.items(), 2)])
    plan = replace(plan, snapshot=replace(plan.snapshot, node=node))
    (finding,) = [
        each_finding
        for each_finding in findings(plan=plan, fetching=Fetching(plan.snapshot.path))
        if each_finding.check == "SnapshotContent"
    ]
    assert finding.severity == (WARNS if is_empty else OK)
    assert finding.do == (flaws.USE_OLDER_SNAPSHOT if is_empty else "")


def test_a_tree_that_is_damaged_though_the_checksum_is_right(tmp_path: Path) -> None:
    plan = plan_with_history(tmp_path, [(i, POD, b"v") for i in range(2, 9)])
    raw = bytearray(plan.snapshot.path.read_bytes()[:-32])
    at = raw.index(POD) - 2
    raw[at] = 0x12
    plan.snapshot.path.write_bytes(snapshot(bytes(raw)))
    reported_findings = not_ok(findings(plan=plan))
    assert [(finding.check, finding.severity) for finding in reported_findings] == [("SnapshotContent", BLOCKS)]


def test_a_reading_that_fails_is_a_warning(monkeypatch: pytest.MonkeyPatch) -> None:
    failed: Future[Content] = Future()
    failed.set_exception(OSError("the reading process died (exit -9)"))
    monkeypatch.setattr(opener, "_content", lambda *_: failed.result())
    reported_findings = not_ok(findings())
    assert [(finding.check, finding.severity) for finding in reported_findings] == [("SnapshotContent", WARNS)]
    assert "the reading process died (exit -9)" in reported_findings[0].saw


def test_a_damaged_snapshot_file_is_reported_by_one_check_only(tmp_path: Path) -> None:
    plan = plan_with_history(tmp_path, [(2, POD, b"v")])
    raw = plan.snapshot.path.read_bytes()
    plan.snapshot.path.write_bytes(raw[:-1] + bytes([raw[-1] ^ 1]))
    assert {finding.check for finding in not_ok(findings(plan=plan))} == {"SnapshotWhole"}


def test_objects_that_the_plan_verifies_block_if_the_snapshot_lacks_them() -> None:
    rbac = ("clusterrole/cluster-admin", "role/kube-system/x", "ClusterRoleBinding/none", "rolebinding/a/b")
    plan = replace(PLAN, verify=Verify(secrets=("default/known", "default/none"), rbac=rbac))
    (finding,) = findings_of_check("KnownObjects", plan=plan)
    assert finding.severity is BLOCKS
    assert finding.saw.endswith(": Secret default/none, ClusterRoleBinding/none, rolebinding/a/b")
    golden(finding.saw)
    assert not snapshot_content.KnownObjects().applies(replace(PLAN, verify=Verify()))


def test_a_wanted_object_that_is_spelled_wrongly_is_named_with_similar_ones(tmp_path: Path) -> None:
    keys = [f"/registry/secrets/{name}".encode() for name in ("default/known", "default/other", "kube-system/known")]
    role = b"/registry/clusterroles/cluster-admin"
    history = [(n, key, b"the value") for n, key in enumerate([*keys, role], 2)]
    wanted = Verify(secrets=("default/knwon",), rbac=("clusterrole/cluster-admim", "role/a/b"))
    (finding,) = findings_of_check("KnownObjects", plan=replace(plan_with_history(tmp_path, history), verify=wanted))
    assert finding.severity is BLOCKS
    assert "default/known" in finding.saw
    assert "cluster-admin" in finding.saw
    assert "default/other" not in finding.saw.partition("cluster-admin")[2]
    assert "the value" not in finding.saw


def test_nothing_is_known_of_objects_under_another_prefix(tmp_path: Path) -> None:
    plan = plan_with_history(
        tmp_path, [(number, b"/other/secrets/default/s%d" % number, b"v") for number in range(2, 20)]
    )
    (finding,) = findings_of_check("KnownObjects", plan=replace(plan, verify=Verify(secrets=("default/s2",))))
    assert finding.severity is WARNS


def test_long_lists_of_kinds_and_names_are_shortened() -> None:
    golden(snapshot_content.format_kinds({f"k{i:02d}": 20 - i for i in range(12)}, 2))
    golden(snapshot_content.format_names([str(i) for i in range(23)]))


# --- what would be lost ---


def format_row(kind: str, name: str, *, created: int, changed: int) -> str:
    return f"{kind} {created} {changed} {name}"


def format_failed_listing(reason: str, *, after_a_page: bool = False) -> str:
    start = listing(end="more") if after_a_page else "plain\n"
    return f"{start}failed {reason}\n"


def format_late_listing() -> str:
    return listing(end="more") + "late\n"


def format_missing_tool(tool: str) -> str:
    return f"none {tool} is not installed\n"


def serve_listing(text: str) -> Change:
    return change_answer(LIST_SCRIPT, fixed_answer(text), on="m1")


def test_nothing_counts_as_lost_if_only_leases_and_events_were_written() -> None:
    (finding,) = findings_of_check("WhatIsLost")
    assert finding.severity == OK
    assert finding.host == ""
    assert all(datum in finding.saw for datum in ("4660", "m1", "2026-04-09T14:00:00Z"))
    golden(mask_times(finding.saw))


def test_created_changed_and_deleted_objects_are_counted_and_named() -> None:
    def edit(lines: list[str]) -> None:
        lines.remove(format_row("roles", "kube-system/x", created=4, changed=4))
        lines.remove(format_row("persistentvolumes", "pv-1", created=5, changed=5))
        secret_at = lines.index(format_row("secrets", "default/known", created=2, changed=2))
        lines[secret_at] = format_row("secrets", "default/known", created=2, changed=52)
        lines += [
            format_row("persistentvolumes", "pv-1", created=60, changed=60),
            format_row("persistentvolumes", "pv-2", created=61, changed=99),
            format_row("cert-manager.io/certificates", "shop/web", created=52, changed=52),
            format_row("services/specs", "shop/web", created=99, changed=99),
        ]

    (finding, changed, back, replaced, created) = findings_of_check("WhatIsLost", serve_listing(listing(edit)))
    assert back.data["names"] == ["roles/kube-system/x"]
    assert changed.data["names"] == ["secrets/default/known"]
    assert {f.severity for f in (finding, created, replaced)} == {WARNS}
    assert "4 created (2 persistentvolumes, 1 certificates.cert-manager.io object, 1 service)" in finding.saw
    assert "1 changed (1 secret)" in finding.saw
    assert "2 deleted (1 persistentvolume, 1 role)" in finding.saw
    assert created.data["about"] == "volumes-gone"
    assert replaced.data["about"] == "volumes-replaced"
    assert created.saw.endswith(": pv-2")
    assert replaced.saw.endswith(": pv-1")
    counted = {"created": 4, "changed": 1, "deleted": 2, "at_least": False}
    assert finding.data.items() >= {"taken": "2026-04-09T14:00:00+00:00", **counted}.items()


def test_a_compressed_key_listing_gives_the_same_loss_as_a_plain_listing() -> None:
    text = listing(lambda lines: lines.append(format_row("pods", "shop/web", created=52, changed=52)))
    packed = "packed\n" + base64.b64encode(gzip.compress(text.partition("\n")[2].encode())).decode()
    assert [finding.saw for finding in findings_of_check("WhatIsLost", serve_listing(packed))] == [
        finding.saw for finding in findings_of_check("WhatIsLost", serve_listing(text))
    ]
    assert "1 created (1 pod)" in findings_of_check("WhatIsLost", serve_listing(packed))[0].saw
    (cut,) = findings_of_check("WhatIsLost", serve_listing(packed[:50]))
    golden(mask_times(cut.saw))


@pytest.mark.parametrize(
    "text",
    [
        pytest.param(format_missing_tool("etcdctl"), id="no tool"),
        pytest.param(format_failed_listing("Error: context deadline exceeded"), id="no etcd"),
        pytest.param("", id="nothing"),
        pytest.param(format_late_listing(), id="late"),
        pytest.param(format_failed_listing("Error: EOF", after_a_page=True), id="half"),
        pytest.param(listing(revision=50), id="another"),
    ],
)
def test_a_loss_that_cannot_be_counted_warns_with_the_age_of_the_snapshot(text: str) -> None:
    (finding,) = findings_of_check("WhatIsLost", change_answer(LIST_SCRIPT, fixed_answer(text), on=""))
    assert finding.severity is WARNS
    golden(mask_times(finding.saw))
    assert finding.do
    assert list(finding.data) == ["taken", "why"], "what was not counted has no figures"


def test_the_loss_warning_names_a_running_etcd_whose_host_is_silent() -> None:
    (finding,) = not_ok(
        [each_finding for each_finding in findings(silent=["m1"]) if each_finding.check == "WhatIsLost"]
    )
    assert "https://10.0.1.10:2379" in finding.saw
    golden(mask_times(finding.saw))


def test_the_loss_is_a_lower_bound_if_the_cluster_was_restored_after_the_snapshot() -> None:
    text = listing().replace(str(MEMBER), "99")
    (finding,) = findings_of_check("WhatIsLost", serve_listing(text))
    golden(mask_times(finding.saw))
    assert finding.data["at_least"]


def test_the_loss_of_a_dead_cluster_warns_even_if_the_snapshot_is_fresh(tmp_path: Path) -> None:
    fresh = json.dumps({"spec": {"renewTime": f"{time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime())}.000000Z"}})
    dead = change_answer(LIST_SCRIPT, fixed_answer(format_failed_listing("no")), on="")
    (finding,) = findings_of_check("WhatIsLost", dead, plan=plan_with_history(tmp_path, [(2, LEASE, fresh.encode())]))
    assert finding.severity is WARNS, "its title would say that nothing is lost"
    plan = plan_with_history(tmp_path, [(2, POD, b"v")])
    os.utime(plan.snapshot.path, (0, time.time() - 7200))
    (old,) = findings_of_check("WhatIsLost", dead, plan=plan)
    assert old.severity == WARNS
    assert "2 h" in old.saw
    golden(mask_times(old.saw))


FAKE = r"""#!/bin/sh
# an etcdctl whose etcd has the keys of $KEYS, in pages of two, whatever is asked for
for word; do case $word in --rev=*) rev=${word#--rev=} ;; --endpoints=*) url=${word#--endpoints=} ;; esac; done
case $url in https://own) figures='7 90 uid' ;; "$ALIVE") figures=${THEIRS:-7 90 uid} ;; *) exit 1 ;; esac
case " $* " in
  *" endpoint status "*) printf '"DBSize" : %s\n"Leader" : %s\n"Revision" : %s\n' "$SIZE" ${figures% *}; exit ;;
  *" --print-value-only "*) echo "${figures##* }"; exit ;;
esac
[ "$url" = https://own ] || exit 9
case " $* " in *" get /registry/"*) ;; *) echo '"Revision" : 90'; exit ;; esac
echo "$*" >> "$LOG"
while [ "$1" != get ]; do shift; done
printf '"ClusterID" : 1\n"MemberID" : 17\n"Revision" : %s\n"RaftTerm" : 2\n' "$((90 + $(wc -l < "$LOG")))"
sort "$KEYS" | awk -v from="$2" '$1 >= from && n < 2 { n++
  printf "\"Key\" : \"%s\"\n\"CreateRevision\" : %s\n\"ModRevision\" : %s\n", $1, $2, $3
  print "\"Version\" : 1\n\"Value\" : \"\"\n\"Lease\" : 0" }
  $1 >= from { all++ } END { if (all > 2) print "\"More\" : true"; print "\"Count\" :", all }'
"""


def run_list_script(
    tmp_path: Path, keys: str, before: str = "", alive: str = "", seconds: int = 9, size: str = "1048576"
) -> Result:
    (tmp_path / "bin").mkdir(exist_ok=True)
    tool = tmp_path / "bin/etcdctl"
    tool.write_text(FAKE)
    tool.chmod(0o755)
    (tmp_path / "keys").write_text(keys)
    (tmp_path / "log").write_text("")
    env = os.environ | {"KEYS": str(tmp_path / "keys"), "LOG": str(tmp_path / "log"), "ALIVE": alive, "SIZE": size}
    words = read_only_script(
        LIST_SCRIPT, "https://own", before, str(seconds), "0", CONSTANTLY_WRITTEN_KINDS, str(tool), "--cacert=x y"
    ).unmasked_argv()
    completed = subprocess.run(words, capture_output=True, text=True, env=env, check=False)
    return Result(completed.returncode, completed.stdout, completed.stderr)


KEYS = """/registry/a.io/things/n/x 3 9
/registry/events/n/e 4 4
/registry/health 5 5
/registry/leases/n/l 6 99
/registry/masterleases/1 6 99
/registry/peerserverleases/apiserver-1 6 99
/registry/persistentvolumes/pv-1 7 7
/registry/pods/n/p 8 8
/registry/pods/n/q 30 30
/registry/services/specs/n/s 9 31
"""


def test_keys_are_listed_in_pages_of_one_revision(tmp_path: Path) -> None:
    live_keys = running_keys.parse_live_keys(run_list_script(tmp_path, KEYS, before="https://dead:2379"))
    assert live_keys is not None
    assert live_keys.revision == 91
    assert live_keys.member == "11"
    assert live_keys.is_complete is True
    assert live_keys.why == ""
    assert live_keys.keys == {
        b"/registry/a.io/things/n/x": (9, 3, 0),
        b"/registry/persistentvolumes/pv-1": (7, 7, 0),
        b"/registry/pods/n/p": (8, 8, 0),
        b"/registry/pods/n/q": (30, 30, 0),
        b"/registry/services/specs/n/s": (31, 9, 0),
    }
    asked = (tmp_path / "log").read_text().splitlines()
    assert [line.count("--rev=0") for line in asked] == [1, *([0] * (len(asked) - 1))]
    assert all("--rev=91" in line for line in asked[1:])
    assert all("--keys-only" in line for line in asked)
    assert all("--consistency=s" in line for line in asked)


@pytest.mark.parametrize(
    ("size", "limit"),
    [
        pytest.param("1048576", "320", id="a small database"),
        pytest.param("1073741824", "20", id="a large database"),
        pytest.param("", "20", id="an unknown size"),
        pytest.param("1", "640", id="a tiny database"),
    ],
)
def test_the_page_size_of_the_key_listing_shrinks_as_the_database_grows(tmp_path: Path, size: str, limit: str) -> None:
    run_list_script(tmp_path, KEYS, size=size)
    asked = (tmp_path / "log").read_text().splitlines()
    assert "--limit=20 " in asked[0]
    assert all(f"--limit={limit} " in line for line in asked[1:])


def test_only_the_first_running_member_lists_the_keys(tmp_path: Path) -> None:
    result = run_list_script(tmp_path, KEYS, before="https://dead:2379 https://first:2379", alive="https://first:2379")
    assert result.out == "elsewhere https://first:2379\n"
    assert (tmp_path / "log").read_text() == ""


def format_member_figures(*, leader: int = 7, revision: int = 90, uid: str = "uid") -> str:
    """Return the value of ``$THEIRS`` for ``FAKE``. The defaults are the figures of the member that is asked."""
    return f"{leader} {revision} {uid}"


@pytest.mark.parametrize(
    "theirs",
    [
        pytest.param(format_member_figures(revision=89), id="behind"),
        pytest.param(format_member_figures(leader=0), id="cut off"),
        pytest.param(format_member_figures(revision=500, uid="other"), id="started empty"),
    ],
)
def test_a_later_member_lists_the_keys_too_if_the_first_may_lack_its_writes(
    tmp_path: Path, monkeypatch, theirs: str
) -> None:
    monkeypatch.setenv("THEIRS", theirs)
    assert running_keys.parse_live_keys(
        run_list_script(tmp_path, KEYS, before="https://first:2379", alive="https://first:2379")
    ).is_complete


def test_a_list_that_takes_too_long_or_fails_is_not_whole(tmp_path: Path) -> None:
    late = running_keys.parse_live_keys(run_list_script(tmp_path, KEYS, seconds=0))
    assert late is not None
    assert not late.is_complete
    (tmp_path / "bin/etcdctl").unlink()
    words = read_only_script(LIST_SCRIPT, "u", "", "9", "0", "", str(tmp_path / "bin/etcdctl")).unmasked_argv()
    gone = subprocess.run(words, capture_output=True, text=True, check=False)
    assert gone.stdout.startswith("none ")
    failing = read_only_script(LIST_SCRIPT, "u", "", "9", "0", "", "false").unmasked_argv()
    dead = subprocess.run(failing, capture_output=True, text=True, check=False)
    silent = running_keys.parse_live_keys(Result(0, dead.stdout))
    assert silent is not None
    assert silent.is_complete is False
    assert silent.revision == 0
    odd = running_keys.parse_live_keys(
        run_list_script(tmp_path, "/registry/a/b 1 1\n/registry/a/c\\\\\\\\x 1 1\n/registry/b/d 1 1\n")
    )
    assert odd is not None
    assert not odd.is_complete
    golden(late.why, odd.why)


# --- the token ---


def test_reusing_the_token_of_the_current_cluster_blocks() -> None:
    default = replace(PLAN, cluster=Cluster(token="etcd-cluster"))
    assert {(finding.host, finding.severity) for finding in findings_of_check("Token", plan=default)} == {
        (host, BLOCKS) for host in ("m1", "m2", "m3")
    }
    living = replace(PLAN, cluster=Cluster(token=RUN_INPUTS.run))
    reported_findings = findings_of_check("Token", plan=living)
    assert {(finding.host, finding.severity) for finding in reported_findings} == {
        (host, BLOCKS) for host in ("m1", "m2", "m3")
    }
    assert RUN_INPUTS.run in reported_findings[0].saw
    golden(reported_findings[0].saw)
    new = replace(PLAN, cluster=Cluster(token="new"))
    assert {finding.severity for finding in findings_of_check("Token", plan=new)} == {OK}
    assert not findings_of_check("Token")  # a run's own name


def test_namespaces_are_named() -> None:
    def edit(lines: list[str]) -> None:
        lines[:] = [line for line in lines if not line.endswith(" kube-system")]
        lines.append(format_row("namespaces", "shop", created=60, changed=60))

    messages = [finding.saw for finding in findings_of_check("WhatIsLost", serve_listing(listing(edit)))]
    assert all(any(f": {name}" in saw for saw in messages) for name in ("shop", "kube-system"))
    golden(*map(mask_times, messages))


def test_missing_revisions_are_named_and_a_raw_copy_with_them_is_refused(tmp_path: Path) -> None:
    plan = plan_with_history(tmp_path, [(2, CONFIG, b"v"), (3, POD, b"v"), (9, POD, b"v")])
    raw = replace(plan, snapshot=replace(plan.snapshot, allow_missing_trailer=True))
    for source, severity in ((plan, WARNS), (raw, BLOCKS)):
        (finding,) = not_ok(findings_of_check("SnapshotContent", plan=source))
        assert finding.severity == severity
        assert "4 to 8" in finding.saw
    with pytest.raises(Flawed):
        open_snapshot(plan.snapshot.path, Use.TRUST)
