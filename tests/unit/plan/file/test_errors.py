"""Invalid plans: each error at its line and column, with what was found and what is allowed, all at once."""

import os
import time
from pathlib import Path

import pytest

from runbook.plan.file.load import read, validate
from runbook.plan.file.problems import PlanErrors
from runbook.plan.file.schema import schema
from runbook.plan.file.value_formats import FORMATS
from tests.support.golden import golden
from tests.support.patience import scale_seconds
from tests.support.valid_plan_text import GOOD

END = GOOD.count("\n") + 1
"""The line after the last one of GOOD."""


def errors(text: str | bytes) -> list[str]:
    data = text if isinstance(text, bytes) else text.encode()
    with pytest.raises(PlanErrors) as caught:
        read(data, Path("p.yaml"))
    assert caught.value.code == 2
    assert str(caught.value) == "\n".join(map(str, caught.value.problems))
    return str(caught.value).split("\n")


def test_the_plan_that_these_tests_modify_is_valid() -> None:
    assert read(GOOD.encode(), Path("p.yaml"))[1] == ()


def description(part: str, key: str) -> str:
    """The first sentence of the key's description in the schema."""
    parts = {**schema()["$defs"], **schema()["properties"]}
    return str(parts[part]["properties"][key]["description"]).partition(". ")[0]


def allowed(name: str) -> str:
    return FORMATS[name].allowed


NAME, HOST, URL = allowed("member-name"), allowed("host"), allowed("etcd-url")
PATH, LOCAL, FROM = allowed("host-path"), allowed("local-path"), allowed("snapshot-url")
GO = allowed("duration-go")


def is_one(found: list[str], place: str, data: list[str]) -> None:
    """One error, at this place of the file, with everything that a person needs to fix it."""
    [line] = found
    assert line.startswith(f"p.yaml:{place}: ")
    message = line.removeprefix(f"p.yaml:{place}: ")
    assert [text for text in data if text not in message] == [], message
    golden(message)


CHANGED: list[tuple[str, str, str, list[str]]] = [  # what in GOOD, becomes what, the place, and what the error has
    ("name: prod", "name: prod\n  tikcet: x", "5:3: metadata.tikcet", ["name, ticket", "ticket?"]),
    ("name: prod", "name: Prod_1", "4:9: metadata.name", ['"Prod_1"', allowed("plan-name")]),
    ("name: prod", "name:", "4:8: metadata.name", [allowed("plan-name")]),
    ("name: prod", "name: [prod]", "4:9: metadata.name", [allowed("plan-name"), "1"]),
    ("name: prod", "name: prod\n  name: other", "5:3: metadata.name", []),
    ("  name: prod", "  name: prod\n  ticket: |\n    a\n    b\n", "5:11: metadata.ticket",
     ['"a\\nb\\n"', allowed("line")]),
    ("kind: EtcdRestore", "kind: EtcdRestor", "2:7: kind",
     ['"EtcdRestor"', "EtcdRestore, EtcdRepair, EtcdBackup", "EtcdRestore?"]),
    ("kind: EtcdRestore", "kind: EtcdBackup", "2:7: kind", ['"EtcdBackup"', "EtcdRestore"]),
    ("apiVersion: runbook/v1", "apiVersion: v1", "1:13: apiVersion", ['"v1"', "runbook/v1"]),
    ("apiVersion: runbook/v1\n", "", "1:1: apiVersion", []),
    ("file:///srv/etcd.db", "sftp://bucket/etcd.db", "7:11: spec.snapshot.from",
     ['"sftp://bucket/etcd.db"', FROM, "sftp://"]),
    ("file:///srv/etcd.db", "azblob://bucket/etcd.db", "7:11: spec.snapshot.from",
     ['"azblob://bucket/etcd.db"', FROM, "azblob://", "az://"]),
    ("file:///srv/etcd.db", "s3://bucket/prod", "7:11: spec.snapshot.from",
     ['"s3://bucket/prod"', FROM, "….db", "….db.zst.age", "?latest=verified", "?at=TIME"]),
    ("file:///srv/etcd.db", "s3://bucket/prod?newest", "7:11: spec.snapshot.from", ['"s3://bucket/prod?newest"', FROM]),
    ("file:///srv/etcd.db", "s3://bucket/prod?latest=any", "7:11: spec.snapshot.from",
     ['"s3://bucket/prod?latest=any"', FROM, "latest=any", "latest=verified"]),
    ("file:///srv/etcd.db", "s3://bucket?at=2026-04-09T14:00 CEST", "7:11: spec.snapshot.from",
     ['"s3://bucket?at=2026-04-09T14:00 CEST"', FROM, "at=2026-04-09T14:00", "UTC", "+0200"]),
    ("file:///srv/etcd.db", "s3://bucket?latest=verified&at=2026-04-09T14:00:00Z", "7:11: spec.snapshot.from",
     ['"s3://bucket?latest=verified&at=2026-04-09T14:00:00Z"', FROM, "latest=", "at="]),
    ("file:///srv/etcd.db", "s3://KEY:SECRET@bucket/etcd.db", "7:11: spec.snapshot.from",
     ['"s3://…@bucket/etcd.db"', FROM, "store.endpoint"]),
    ("file:///srv/etcd.db", "host://m4/srv?latest=verified", "7:11: spec.snapshot.from",
     ['"m4"', "m1, m2, m3", "m1?"]),
    ("file:///srv/etcd.db", "file:///srv/etcd.db\n    store: {region: eu-1}", "8:21: spec.snapshot.store.region",
     ['"file:///srv/etcd.db"']),
    ("file:///srv/etcd.db", "s3://bucket/etcd.db\n    store: {url: s3://bucket}", "8:13: spec.snapshot.store.url",
     ["endpoint, region"]),
    ("file:///srv/etcd.db", "s3://bucket/etcd.db\n    store: {endpoint: nowhere}", "8:23: spec.snapshot.store.endpoint",
     ['"nowhere"', allowed("endpoint-or-empty"), "http://", "https://"]),
    ("file:///srv/etcd.db", "host://m4/etcd.db", "7:11: spec.snapshot.from",
     ['"m4"', "m1, m2, m3", "m1?"]),
    ("file:///srv/etcd.db", "host://m1/../a.db", "7:11: spec.snapshot.from", ['"host://m1/../a.db"', FROM, ".."]),
    ("file:///srv/etcd.db", "etcd.db.part", "7:11: spec.snapshot.from", ['"etcd.db.part"', FROM, ".part"]),
    ("file:///srv/etcd.db", "file://srv/etcd.db", "7:11: spec.snapshot.from",
     ['"file://srv/etcd.db"', FROM, "file:///path", "/"]),
    ("name: m2", "name: m1", "12:13: spec.nodes[1].name", ['"m1"', "spec.nodes[0].name"]),
    ("name: m2", "name: m,2", "12:13: spec.nodes[1].name", ['"m,2"', NAME]),
    ("name: m2", "name: m=2", "12:13: spec.nodes[1].name", ['"m=2"', NAME, "="]),
    ("name: m2", 'name: "-m"', "12:13: spec.nodes[1].name", ['"-m"', NAME]),
    ("name: m2", "name: all", "12:13: spec.nodes[1].name", ['"all"', NAME, "verify.checks[].on"]),
    ("name: m2", 'name: "m2\\n"', "12:13: spec.nodes[1].name", ['"m2\\n"', NAME, "U+000A"]),
    ("host: cp2", "host: ops@", "13:13: spec.nodes[1].host", ['"ops@"', HOST]),
    ("host: cp2", "host: cp2:0", "13:13: spec.nodes[1].ssh.port", ["65535"]),
    ("host: cp2", "host: -oProxyCommand=x", "13:13: spec.nodes[1].host", ['"-oProxyCommand=x"', HOST]),
    ("host: cp2", "host: CP1", "13:13: spec.nodes[1].host", ['"CP1"', "spec.nodes[0].host"]),
    ("host: cp2", "host: 10.0.1", "13:13: spec.nodes[1].host", ['"10.0.1"', HOST, "IPv4"]),
    ("10.0.1.11:2380", "10.0.1.11:2380/", "14:18: spec.nodes[1].peerURLs[0]", ['"https://10.0.1.11:2380/"', URL, "/"]),
    ("https://10.0.1.11:2380", "10.0.1.11:2380", "14:18: spec.nodes[1].peerURLs[0]",
     ['"10.0.1.11:2380"', URL, "http://", "https://"]),
    ("10.0.1.11:2380", "10.0.1.11", "14:18: spec.nodes[1].peerURLs[0]", ['"https://10.0.1.11"', URL]),
    ("10.0.1.11:2380", "u@10.0.1.11:2380", "14:18: spec.nodes[1].peerURLs[0]",
     ['"https://u@10.0.1.11:2380"', URL]),
    ("10.0.1.11:2380", "10.0.1.11:2380?x", "14:18: spec.nodes[1].peerURLs[0]",
     ['"https://10.0.1.11:2380?x"', URL, "?x"]),
    ("10.0.1.11:2380", "10.0.1.11:70000", "14:18: spec.nodes[1].peerURLs[0]",
     ['"https://10.0.1.11:70000"', URL, "70000"]),
    ("10.0.1.11:2380", "0.0.0.0:2380", "14:18: spec.nodes[1].peerURLs[0]", ['"https://0.0.0.0:2380"', URL]),
    ("10.0.1.11:2380", "10.0.1.11:2379", "14:18: spec.nodes[1].peerURLs[0]",
     ['"https://10.0.1.11:2379', "2380", "clientURLs"]),
    ('["https://10.0.1.11:2380"]', "https://10.0.1.11:2380", "14:17: spec.nodes[1].peerURLs",
     ['"https://10.0.1.11:2380"', "[https://10.0.1.11:2380]"]),
    ('["https://10.0.1.11:2380"]', "[]", "14:17: spec.nodes[1].peerURLs", ["1"]),
    ('["https://10.0.1.11:2380"]', '["https://a:1", "https://a:1"]', "14:33: spec.nodes[1].peerURLs[1]",
     ['"https://a:1"']),
]  # fmt: skip


@pytest.mark.parametrize(("old", "new", "place", "data"), CHANGED, ids=[row[1] for row in CHANGED])
def test_one_mistake_is_one_error(old: str, new: str, place: str, data: list[str]) -> None:
    assert old in GOOD
    is_one(errors(GOOD.replace(old, new, 1)), place, data)


def test_a_typo_in_a_required_key_is_two_errors() -> None:
    """The one too many, and the one that is missing."""
    missing, unknown = errors(GOOD.replace("name: prod", "nmae: prod"))
    is_one([missing], "4:3: metadata.name", [description("metadata", "name")])
    is_one([unknown], "4:3: metadata.nmae", ["name, ticket", "name?"])


def test_a_missing_key_is_told_where_it_belongs() -> None:
    found = errors(GOOD.replace("      host: cp2\n", ""))
    is_one(found, "12:7: spec.nodes[1].host", [description("node", "host")])


def test_a_url_of_two_nodes() -> None:
    found = errors(GOOD.replace("10.0.1.11", "10.0.1.10"))
    assert len(found) == 2
    for line, url in zip(found, ("https://10.0.1.10:2379", "https://10.0.1.10:2380"), strict=True):
        is_one([line], "14:18: spec.nodes[1].peerURLs[0]", [url, "spec.nodes[0].peerURLs[0]"])


def test_the_loopback_of_two_nodes() -> None:
    """They are on two machines: what is wrong is the address, and where it comes from."""
    for name in ("127.0.0.1", "localhost", "[::1]"):
        found = errors(GOOD.replace("10.0.1.10", name).replace("10.0.1.11", name))
        assert all("--advertise-client-urls" in text for text in found)
        golden(*found)
        assert len(found) == 2
    alone = errors(GOOD.replace("10.0.1.11:2380", "127.0.0.1:2379"))
    assert ["--advertise-client-urls" in text for text in alone] == [False]


ADDED: list[tuple[str, str, list[str]]] = [  # what is below spec at the end of GOOD, the place, and what the error has
    ("sssh: {user: x}", "0:3: spec.sssh",
     ["snapshot, cluster, nodes, workers, ssh, etcd, controlPlane, tools, paths, restore, timeouts, verify", "ssh?"]),
    ("dataDir: /d", "0:3: spec.dataDir",
     ["snapshot, cluster, nodes, workers, ssh, etcd, controlPlane, tools, paths, restore, timeouts, verify", "dataDir",
      "spec.nodes[].paths", "spec.paths"]),
    ("ssh: {port: 022}", "0:15: spec.ssh.port", ['"022"', "65535", "22"]),
    ('ssh: {port: "22"}', "0:15: spec.ssh.port", ['"22"', "65535"]),
    ("ssh: {port: 0}", "0:15: spec.ssh.port", ['"0"', "65535"]),
    ("ssh: {port: 65536}", "0:15: spec.ssh.port", ['"65536"', "65535"]),
    ("ssh: {sudo: atuo}", "0:15: spec.ssh.sudo", ['"atuo"', "auto, always, never", "auto?"]),
    ("ssh: {sudo: no}", "0:15: spec.ssh.sudo", ['"no"', "auto, always, never"]),
    ("ssh: {user: -l}", "0:15: spec.ssh.user", ['"-l"', allowed("user")]),
    ("ssh: {jump: a@b@c}", "0:15: spec.ssh.jump", ['"a@b@c"', allowed("jump"), "@"]),
    ("ssh: {jump: -J}", "0:15: spec.ssh.jump", ['"-J"', allowed("jump")]),
    ("ssh: {identityFile: a//key}", "0:23: spec.ssh.identityFile", ['"a//key"', allowed("local-path-or-empty"), "//"]),
    ("ssh: {connectTimeout: 10}", "0:25: spec.ssh.connectTimeout", ['"10"', GO, "10s"]),
    ("ssh:", "0:7: spec.ssh",
     ["user, port, identityFile, knownHostsFile, jump, sudo, connectTimeout"]),
    ("timeouts: {stop: 0s}", "0:20: spec.timeouts.stop", ['"0s"', GO]),
    ("timeouts: {stop: 25h}", "0:20: spec.timeouts.stop", ['"25h"', GO, "24h"]),
    ("timeouts: {stop: 1:30}", "0:20: spec.timeouts.stop", ['"1:30"', GO]),
    ("timeouts: {stop: -5s}", "0:20: spec.timeouts.stop", ['"-5s"', GO]),
    ("paths: {dataDir: var/lib/etcd}", "0:20: spec.paths.dataDir", ['"var/lib/etcd"', PATH]),
    ("paths: {dataDir: /var/lib/../etcd}", "0:20: spec.paths.dataDir", ['"/var/lib/../etcd"', PATH, ".."]),
    ("paths: {dataDir: /data/etcd/}", "0:20: spec.paths.dataDir", ['"/data/etcd/"', PATH, "/"]),
    ("paths: {dataDir: //data}", "0:20: spec.paths.dataDir", ['"//data"', PATH, "//"]),
    ("paths: {dataDir: /}", "0:20: spec.paths.dataDir", ['"/"', PATH]),
    ("paths: {dataDir: /a;b}", "0:20: spec.paths.dataDir", ['"/a;b"', PATH]),
    ("paths: {dataDir: $HOME}", "0:20: spec.paths.dataDir", ['"$HOME"', PATH]),
    ("paths: {dataDir: /var/lib}", "0:20: spec.paths.dataDir", ['"/var/lib"']),
    ("paths: {dataDir: /proc/etcd}", "0:20: spec.paths.dataDir", ['"/proc/etcd"']),
    ("paths: {workspace: /tmp/runs}", "0:22: spec.paths.workspace", ['"/tmp/runs"']),
    ("paths: {workspace: /var/lib/etcd/runs}", "0:22: spec.paths.workspace",
     ["/var/lib/etcd/runs", "dataDir", "/var/lib/etcd"]),
    ("paths: {workspace: /var/lib/etcd-runbook.lock}", "0:22: spec.paths.workspace",
     ['"/var/lib/etcd-runbook.lock"', "/var/lib/etcd-runbook.lock"]),
    ("paths: {walDir: /var/lib/etcd}", "0:19: spec.paths.walDir", ["walDir", "/var/lib/etcd", "dataDir"]),
    ("paths: {walDir: /var/lib/etcd/member/log}", "0:19: spec.paths.walDir",
     ["walDir", "/var/lib/etcd/member/log", "dataDir", "/var/lib/etcd"]),
    ("paths: {dataDir: /etc/kubernetes/manifests}", "0:20: spec.paths.dataDir",
     ["dataDir", "/etc/kubernetes/manifests"]),
    ("paths: {manifests: /var/lib/etcd/m}", "0:22: spec.paths.manifests",
     ["dataDir", "/var/lib/etcd", "/var/lib/etcd/m"]),
    ("paths: {etcdCA: /etc/kubernetes/manifests/ca.crt}", "0:19: spec.paths.etcdCA",
     ["etcdCA", "/etc/kubernetes/manifests/ca.crt", "/etc/kubernetes/manifests"]),
    ("cluster: {bumpRevision: 0}", "0:27: spec.cluster.bumpRevision", ["0", "markCompacted"]),
    ("cluster: {markCompacted: false}", "0:28: spec.cluster.markCompacted", ["bumpRevision", "1000000000", "0"]),
    ("cluster: {markCompacted: yes}", "0:28: spec.cluster.markCompacted", ['"yes"']),
    ("cluster: {bumpRevision: -1}", "0:27: spec.cluster.bumpRevision",
     ['"-1"', "4611686018427387904"]),
    ("cluster: {bumpRevision: 1_000_000}", "0:27: spec.cluster.bumpRevision",
     ['"1_000_000"', "4611686018427387904", "1000000"]),
    ("cluster: {bumpRevision: 1e9}", "0:27: spec.cluster.bumpRevision",
     ['"1e9"', "4611686018427387904"]),
    ("cluster: {token: $USER}", "0:20: spec.cluster.token", ['"$USER"', allowed("token"), "$", "$RUN"]),
    ("cluster: {token: 'a,b=c'}", "0:20: spec.cluster.token", ['"a,b=c"', allowed("token")]),
    ("tools: {etcdctl: ./etcdctl}", "0:20: spec.tools.etcdctl", ['"./etcdctl"', allowed("program")]),
    ("tools: {etcdctl: --help}", "0:20: spec.tools.etcdctl", ['"--help"', allowed("program")]),
    ("restore: {owner: etcd}", "0:20: spec.restore.owner", ['"etcd"', allowed("owner")]),
    ("restore: {owner: '-R:x'}", "0:20: spec.restore.owner", ['"-R:x"', allowed("owner")]),
    ("workers: [w1, w1]", "0:17: spec.workers[1]", ['"w1"', "spec.workers[0]"]),
    ("workers: [cp1]", "0:13: spec.workers[0]", ['"cp1"', "spec.nodes[0].host"]),
    ("workers: [{host: m2}]", "0:20: spec.workers[0].host", ['"m2"', "spec.nodes[1].name"]),
    ("verify: {secrets: [known]}", "0:22: spec.verify.secrets[0]", ['"known"', allowed("secret"), "namespace/name"]),
    ("verify: {rbac: [clustrrole/x]}", "0:19: spec.verify.rbac[0]",
     ['"clustrrole/x"', allowed("rbac"), "clusterrole?"]),
    ("verify: {rbac: [role/x]}", "0:19: spec.verify.rbac[0]", ['"role/x"', allowed("rbac"), "role/namespace/name"]),
    ("verify: {checks: [{name: a, on: m4, run: x}]}", "0:35: spec.verify.checks[0].on",
     ['"m4"', "local, all, m1, m2, m3", "m1?"]),
    ("verify: {checks: [{name: a, run: x}, {name: a, run: y}]}", "0:47: spec.verify.checks[1].name",
     ['"a"', "spec.verify.checks[0].name"]),
    ("verify: {checks: [{name: a, run: ' '}]}", "0:36: spec.verify.checks[0].run", ['" "', allowed("shell")]),
    ("verify: {pods: 'true'}", "0:18: spec.verify.pods", ['"true"']),
    ("tools: !!python/object/apply:os.system {}", "0:10: spec.tools",
     ['"tag:yaml.org,2002:python/object/apply:os.system"']),
    ("tools: {<<: a}", "0:11: spec.tools", ["<<"]),
    ("tools: {[a]: b}", "0:11: spec.tools", []),
    ("? {a: b}\n  : c", "0:5: spec", []),
]  # fmt: skip


@pytest.mark.parametrize(("text", "place", "data"), ADDED, ids=[row[0] for row in ADDED])
def test_an_invalid_added_line_gives_exactly_one_error(text: str, place: str, data: list[str]) -> None:
    is_one(errors(GOOD + f"  {text}\n"), f"{END}{place.removeprefix('0')}", data)


def test_all_errors_come_at_once_in_the_file_s_order() -> None:
    text = GOOD.replace("prod", "PROD").replace("host: cp2", "host: -cp2").replace("name: m3", "name: m1")
    found = errors(text + "  ssh: {port: x}\n  paths: {walDir: /etc}\n  nodse: 1\n  cluster: {bumpRevision: 0}\n")
    places = [line.split(": ")[1] for line in found]
    assert places == [
        "metadata.name", "spec.nodes[1].host", "spec.nodes[2].name", "spec.ssh.port", "spec.paths.walDir",
        "spec.nodse", "spec.cluster.bumpRevision",
    ]  # fmt: skip


def test_a_node_s_own_paths_are_checked_with_the_plan_s() -> None:
    text = (
        GOOD.replace("host: cp2\n", "host: cp2\n      paths: {dataDir: /data/wal}\n") + "  paths: {walDir: /data/wal}\n"
    )
    is_one(errors(text), "14:24: spec.nodes[1].paths.dataDir", ["walDir", "dataDir", "/data/wal"])


NOT_YAML: list[tuple[bytes, str, list[str]]] = [
    (b"", "1:1", ["apiVersion"]),
    (b"# only a comment\n", "1:1", ["apiVersion"]),
    (b"- a\n", "1:1", ["apiVersion"]),
    (b"\n  text\n", "2:3", ['"text"', "apiVersion"]),
    (b"a: b\n---\nc: d\n", "2:1", []),
    (b"a: b\nc: \xff\n", "2:4", ["0xff", "UTF-8"]),
    ("ä: ö\nü: ".encode() + b"\xc3\n", "2:4", ["0xc3", "UTF-8"]),
    ("a: b".encode("utf-16") + b"\x00", "1:5", ["0x00", "UTF-16"]),
    (b"a: b\nc: d\0\n", "2:5", ["U+0000"]),
    (b"\x1b[2J: x\n", "1:1", ["U+001B"]),
    (b"a" * (1 << 20) + b"b", "1:1", ["1,048,576"]),
    (b"a: *b\n", "1:4: a", ["*b"]),
    (b"a: &b [*b]\n", "1:8: a[0]", ["*b"]),
    (b"a: " + b"[" * 60 + b"]" * 60, "1:27", ["24"]),
]


@pytest.mark.parametrize(("data", "place", "says"), NOT_YAML, ids=[repr(row[0][:20]) for row in NOT_YAML])
def test_what_is_no_plan_at_all(data: bytes, place: str, says: list[str]) -> None:
    is_one(errors(data), place, says)


@pytest.mark.parametrize(
    ("data", "position"),
    [
        (b"a: b\nc: [d\n", "3:1"),
        (b"a: b\n\tc: d\n", "2:1"),
        (b"a: 'b\n", "2:1"),
        (b"a: b: c\n", "1:5"),
        (b"a: @b", "1:4"),
    ],
)
def test_broken_yaml_is_placed(data: bytes, position: str) -> None:
    [line] = errors(data)
    assert line.startswith(f"p.yaml:{position}: ")
    golden(line.split(": ")[1])  # the rest is PyYAML's


def test_aliases_serve_until_they_explode() -> None:
    text = GOOD.replace("host: cp1\n", "host: cp1\n      ssh: &s {user: ops}\n").replace(
        "host: cp2\n", "host: cp2\n      ssh: *s\n"
    )
    plan, _ = read(text.encode(), Path("p.yaml"))
    assert [node.ssh.user for node in plan.nodes] == ["ops", "ops", "root"]
    bomb = "a0: &a0 [x, x, x, x, x, x, x, x, x]\n"
    bomb += "".join(f"a{n}: &a{n} [{', '.join([f'*a{n - 1}'] * 9)}]\n" for n in range(1, 12))
    started = time.process_time()
    [line] = errors(bomb)
    assert "60,000" in line
    golden(line)
    assert time.process_time() - started < scale_seconds(2)


def test_depth_by_aliases() -> None:
    """Each line is shallow, and stands on the one before."""
    tower = "a0: &a0 [x]\n" + "".join(f"a{n}: &a{n} [*a{n - 1}]\n" for n in range(1, 2000))
    golden(errors(tower)[0])


def test_a_byte_order_mark_does_not_shift_the_column_of_an_error() -> None:
    text = "\ufeff" + GOOD.replace("apiVersion: runbook/v1", "apiVersion: v1")
    assert errors(text)[0].startswith("p.yaml:1:13: apiVersion")


def test_the_booleans_dates_and_numbers_of_yaml_1_1_stay_text() -> None:
    text = GOOD.replace("name: m1", "name: no").replace("name: m2", "name: 2026-04-09").replace("name: m3", "name: 1e3")
    text += "  verify: {checks: [{name: yes, on: no, run: off}]}\n"
    plan, _ = read(text.encode(), Path("p.yaml"))
    assert [node.name for node in plan.nodes] == ["no", "2026-04-09", "1e3"]
    assert (plan.verify.checks[0].name, plan.verify.checks[0].on, plan.verify.checks[0].run) == ("yes", "no", "off")


def test_a_missing_unreadable_or_huge_plan_file_is_an_error(tmp_path: Path) -> None:
    missing = tmp_path / "none.yaml"
    assert [str(p).startswith(f"{missing}:1:1: ") for p in validate(missing)] == [True]
    assert [str(p).startswith(f"{tmp_path}:1:1: ") for p in validate(tmp_path)] == [True]
    golden(*validate(tmp_path))
    odd = tmp_path / "a\nb.yaml"
    assert "\n" not in str(validate(odd)[0])
    assert "a\\nb.yaml:1:1: " in str(validate(odd)[0])
    golden(validate(Path("a\0b"))[0].message.partition(": ")[0])  # the rest is Python's
    large = tmp_path / "large.yaml"
    large.touch()
    os.truncate(large, 1 << 40)
    golden(*validate(large))


def test_warnings_come_with_the_errors() -> None:
    text = GOOD.replace("prod", "PROD") + "  timeouts: {stop: 1s}\n"
    with pytest.raises(PlanErrors) as caught:
        read(text.encode(), Path("p.yaml"))
    assert [p.path for p in caught.value.problems] == ["metadata.name"]
    assert [p.path for p in caught.value.warnings] == ["spec.timeouts.stop"]


def test_nothing_of_the_plan_reaches_the_terminal_raw() -> None:
    [line] = errors(GOOD.replace("host: cp2", 'host: "\\e[31m\\u202Eevil"'))
    assert line.isprintable()
    assert "\\x1b[31m\\u202eevil" in line
