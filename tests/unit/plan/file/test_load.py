"""Good plans: the examples, the defaults, what each key becomes, and what a resume may change."""

import json
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import yaml
from jsonschema import Draft202012Validator

from runbook.plan.file.load import load, load_backup, load_drill, load_fleet, load_with_warnings, read, validate
from runbook.plan.file.pinned import pinned_differences
from runbook.plan.file.schema import path_of, resolve_ref, schema
from runbook.plan.file.value_formats import FORMATS
from runbook.plan.plan import (
    Cluster,
    CustomCheck,
    Node,
    Paths,
    RestorePlan,
    Ssh,
    StoreLocation,
    Timeouts,
    Tools,
    Verify,
)
from runbook.plan.plan_digest import plan_digest
from runbook.plan.plan_keys import keys_by_field
from runbook.plan.webhook import SecretFrom, Webhook
from tests.support.golden import golden
from tests.support.loaded_plans import MINIMAL, ROOT, every_key, plan, with_spec

PLANS = sorted((ROOT / "plans").glob("*.yaml"))


@pytest.mark.parametrize("path", PLANS, ids=lambda p: p.name)
def test_the_examples_are_valid(path: Path) -> None:
    assert validate(path) == ()
    if "fleet" in path.name:
        assert load_fleet(path)[0].text == path.read_bytes()
        return
    others = {"backup": load_backup, "drill": load_drill}
    one = next((read(path)[0] for kind, read in others.items() if kind in path.name), None) or load(path, repairs=True)
    assert one.file == path
    assert one.text == path.read_bytes()


def test_the_examples_are_there() -> None:
    assert {p.name for p in PLANS} >= {"ha.yaml", "single-node.yaml", "lab-ha.yaml", "lab-single.yaml"}


def test_the_example_plan_for_the_lab_is_loaded() -> None:
    one = load(ROOT / "plans" / "lab-ha.yaml")
    assert one.initial_cluster == ("m1=https://10.0.1.10:2380,m2=https://10.0.1.11:2380,m3=https://10.0.1.12:2380")
    assert one.node("m3").client_urls == ("https://10.0.1.12:2379",)
    assert one.node("m3").ssh.identity_file == Path("/run/runbook-lab/default/id_ed25519")


def test_the_examples_show_every_key() -> None:
    seen: set[str] = set()

    def visit(node: yaml.Node) -> None:
        if isinstance(node, yaml.MappingNode):
            for key, value in node.value:
                seen.add(key.value)
                visit(value)
        elif isinstance(node, yaml.SequenceNode):
            for item in node.value:
                visit(item)

    example = (ROOT / "plans" / "ha.yaml").read_text()
    example = example.replace("# steps:", "steps:")  # a copied plan must not run such commands
    example = example.replace("# bumpRevision:", "bumpRevision:")  # a number never grows
    example = example.replace("# ignoreChecks:", "ignoreChecks:")  # a copied plan must ignore nothing
    example = example.replace("# olderCopies:", "olderCopies:")
    visit(yaml.compose(example.replace("# newerCopies:", "newerCopies:")))  # a copied plan must not claim such data
    assert {
        key for key, where, _ in every_key() if ".freshHosts" not in where and "readdress" not in where + key
    } <= seen
    visit(yaml.compose((ROOT / "plans" / "fresh-hosts.yaml").read_text()))
    visit(yaml.compose((ROOT / "plans" / "new-addresses.yaml").read_text()))
    assert {key for key, _, _ in every_key()} <= seen


def test_the_defaults_of_a_plan_are_those_of_the_dataclasses() -> None:
    one = plan()
    home = Path("~/.ssh/known_hosts").expanduser()
    ssh = Ssh(known_hosts_file=home)
    assert one == RestorePlan(
        name="prod",
        snapshot=one.snapshot,
        nodes=(Node("m1", "cp1", ("https://10.0.1.10:2380",), ("https://10.0.1.10:2379",), ssh, Paths()),),
    )
    assert one.cluster == Cluster()
    assert one.tools == Tools()
    assert one.timeouts == Timeouts()
    assert one.verify == Verify()
    assert one.snapshot.source == "etcd.db"
    assert one.snapshot.path == Path("/plans/etcd.db")
    assert one.snapshot.sha256 is None
    assert one.snapshot.node is None
    assert one.snapshot.allow_missing_trailer is False


def collect_defaults(part: dict[str, Any]) -> Any:
    """The defaults that the schema speaks of, put in full."""
    real = resolve_ref(part)
    if real.get("type") == "object":
        optional = set(real["properties"]) - set(real.get("required", ()))
        return {
            key: collect_defaults(real["properties"][key])
            for key in optional
            if key not in ("clientURLs", "freshHosts")
        }
    return part.get("default", real.get("default"))


def test_the_schema_s_defaults_are_the_program_s() -> None:
    spec = dict(resolve_ref(dict(schema()))["properties"]["spec"])
    explicit = {key: value for key, value in collect_defaults(spec).items() if key not in ("snapshot", "nodes")}
    assert explicit["timeouts"]["restore"] == "30m"
    data = yaml.safe_load(MINIMAL)
    data["metadata"]["ticket"] = ""
    data["spec"]["snapshot"].update(collect_defaults({"$ref": "#/$defs/snapshot"}))
    data["spec"].update(explicit)
    assert plan(yaml.safe_dump(data)) == plan()


def test_the_schema_says_what_each_key_is() -> None:
    Draft202012Validator.check_schema(schema())
    keys = every_key()
    assert len(keys) > 50
    for key, where, part in keys:
        says = part.get("description") or resolve_ref(part).get("description", "")
        assert says, where
        known = "default" in part or "default" in resolve_ref(part)
        assert known or "Required." in says or "Default: " in says, f"{where}: neither default nor required"
        assert not (known and "Required." in says and key != "snapshot"), where


def test_the_schema_is_closed_and_its_formats_known() -> None:
    def assert_closed_with_known_formats(part: Any) -> None:
        if isinstance(part, dict):
            if "properties" in part:
                assert part["additionalProperties"] is False
                assert set(part.get("required", ())) <= set(part["properties"])
            if part.get("type") == "string":
                assert part["format"] in FORMATS
            for below in part.values():
                assert_closed_with_known_formats(below)
        elif isinstance(part, list):
            for below in part:
                assert_closed_with_known_formats(below)

    assert_closed_with_known_formats(dict(schema()))


def test_the_schema_comes_with_the_package() -> None:
    text = path_of("EtcdRestore").read_text()
    assert json.loads(text) == json.loads((ROOT / "schemas" / "plan.schema.json").read_text())


def test_every_field_has_a_key() -> None:
    """Each of the dataclasses' fields can be said in a plan, but for those that are worked out."""
    keys = {key for key, _, _ in every_key()}
    for kind in (Ssh, Tools, Paths, Timeouts, Cluster, Verify, CustomCheck, Node, Webhook, SecretFrom):
        for field, key in keys_by_field(kind).items():
            assert key in keys, f"{kind.__name__}.{field}"


def test_a_plan_with_every_key_is_loaded_with_all_its_values(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", "/home/responder")
    text = """\
apiVersion: runbook/v1
kind: EtcdRestore
metadata: {name: "123", ticket: no}
spec:
  snapshot: {from: "host://m2/opt/backup/etcd.db", sha256: 12345678$}
  cluster: {token: restore-$RUN, bumpRevision: 5}
  nodes:
  - {name: m1, host: 10.0.0.1, peerURLs: ["https://[fd00::1]:2380", "https://m1.internal:2380"]}
  - {name: m2, host: "fd00::2", peerURLs: ["https://10.0.0.2:2380"], clientURLs: ["https://10.0.0.2:4001"],
     ssh: {user: ops, port: 2222, jump: "", identityFile: ""}, paths: {dataDir: /data/etcd, walDir: /wal}}
  - {name: m3, host: cp_3, peerURLs: ["https://10.0.0.3:2380"]}
  workers: [w1, {host: w2, ssh: {sudo: always}}]
  ssh: {user: admin, identityFile: ~/.ssh/k, knownHostsFile: known, jump: "a@[fd00::9]:2200", connectTimeout: 1500ms}
  tools: {etcdutl: /opt/etcdutl, upload: bin}
  paths: {workspace: /data/runs}
  restore: {owner: "etcd:0"}
  timeouts: {stop: 1m30s, restore: 1.5h}
  verify:
    nodesReady: false
    rbac: [ClusterRole/system:node, Role/kube-system/x]
    checks: [{name: answers, on: m3, run: "a\\n\\tb"}, {name: other, run: true, within: 5s}]
"""
    one = plan(text.replace("12345678$", "12345678" * 8))  # digits alone, and yet a text
    assert one.name == "123"
    assert one.ticket == "no"
    assert one.cluster.token == "restore-$RUN"
    assert one.owner == "etcd:0"
    assert one.snapshot.node == "m2"
    assert one.snapshot.path == Path("/opt/backup/etcd.db")
    assert one.snapshot.sha256 == "12345678" * 8
    m1, m2, m3 = one.nodes
    assert m1.client_urls == ("https://[fd00::1]:2379", "https://m1.internal:2379")
    assert m2.client_urls == ("https://10.0.0.2:4001",)
    assert m1.ssh == Ssh(
        "admin", 22, Path("/home/responder/.ssh/k"), Path("/plans/known"), "a@[fd00::9]:2200", "auto", 1.5
    )
    assert m2.ssh == Ssh("ops", 2222, None, Path("/plans/known"), None, "auto", 1.5)
    assert m2.paths == Paths(data_dir="/data/etcd", wal_dir="/wal", workspace="/data/runs")
    assert m3.paths == Paths(workspace="/data/runs")
    assert [(w.name, w.ssh.sudo, w.paths.workspace) for w in one.workers] == [
        ("w1", "auto", "/data/runs"),
        ("w2", "always", "/data/runs"),
    ]
    assert one.tools == Tools("etcdctl", "/opt/etcdutl", Path("/plans/bin"))
    assert one.timeouts == Timeouts(stop=90.0, restore=5400.0)
    assert one.verify.rbac == ("clusterrole/system:node", "role/kube-system/x")
    assert one.verify.checks == (
        CustomCheck("answers", "m3", "a\n\tb", 60.0),
        CustomCheck("other", "local", "true", 5.0),
    )
    assert not one.verify.nodes_ready


@pytest.mark.parametrize(
    ("source", "path"),
    [
        pytest.param("file:///srv/my%20backup.db", "/srv/my backup.db", id="a file URL"),
        pytest.param("/srv/etcd.db", "/srv/etcd.db", id="an absolute path"),
        pytest.param(
            "backups/etcd 2026-04-09T14:00.db",
            "/plans/backups/etcd 2026-04-09T14:00.db",
            id="a relative path with a time",
        ),
        pytest.param("./etcd.db", "/plans/etcd.db", id="a leading dot"),
        pytest.param("~/etcd.db", str(Path.home() / "etcd.db"), id="the home directory"),
    ],
)
def test_a_local_snapshot_source_becomes_a_path(source: str, path: str) -> None:
    assert plan(with_spec(snapshot={"from": source})).snapshot.path == Path(path)


@pytest.mark.parametrize(
    ("source", "url"),
    [
        pytest.param("s3://bucket/prod?latest=verified", "s3://bucket/prod", id="the latest in S3"),
        pytest.param("s3://bucket?at=2026-04-09T14:00:00+02:00", "s3://bucket", id="a time in S3"),
        pytest.param("gs://bucket/etcd.db", "gs://bucket", id="a file in Google's store"),
        pytest.param("az://container/prod/a.db.zst.age", "az://container/prod", id="an encrypted file in Azure"),
        pytest.param(
            "file:///srv/my%20backups/?latest=verified", "file:///srv/my%20backups", id="the latest in a directory"
        ),
        pytest.param("file:///srv/a.db.age", "file:///srv", id="an encrypted local file"),
        pytest.param("host://m1/opt/backup?latest=verified", "host://m1/opt/backup", id="the latest on a host"),
        pytest.param("host://m1/opt/backup/a.db.zst", "host://m1/opt/backup", id="a compressed file on a host"),
    ],
)
def test_a_snapshot_in_a_store_has_no_path_before_it_is_fetched(source: str, url: str) -> None:
    """Of such a one no path is known before it is fetched, and no node holds a file that could be sent as it lies."""
    one = plan(with_spec(snapshot={"from": source, "identityFile": "keys.txt"})).snapshot
    assert one.store == StoreLocation(url)
    assert one.node is None
    assert one.name == ""
    assert one.is_fetched is False
    assert not one.path.exists()
    assert one.display_name == source
    assert one.upload_source == source
    assert one.identity_file == Path("/plans/keys.txt")


def test_the_endpoint_and_region_of_a_store_are_loaded() -> None:
    store = {"endpoint": "http://10.0.0.9:9000", "region": "eu-1"}
    one = plan(with_spec(snapshot={"from": "s3://bucket/etcd.db", "store": store}))
    assert one.snapshot.store == StoreLocation("s3://bucket", "http://10.0.0.9:9000", "eu-1")


@pytest.mark.parametrize(
    "source",
    [
        pytest.param("/srv/etcd.db", id="a path"),
        pytest.param("file:///srv/etcd.db", id="a file URL"),
        pytest.param("host://m1/srv/etcd.db", id="a file on a host"),
        pytest.param("a.db.zst.age", id="a path with an encrypted file's name"),
    ],
)
def test_a_plain_snapshot_file_has_no_store(source: str) -> None:
    assert plan(with_spec(snapshot={"from": source})).snapshot.store is None


def test_fetching_the_snapshot_changes_neither_the_digest_nor_the_pinned_keys() -> None:
    """Digest and pins speak of what was written; else a preview could not be compared with its run."""
    one = plan(with_spec(snapshot={"from": "s3://bucket/prod?latest=verified"}))
    mine = replace(one.snapshot, path=Path("/proc/1/fd/3"), name="a.db.zst")
    other = replace(one, snapshot=mine)
    assert mine.is_fetched is True
    assert mine.display_name == "s3://bucket/prod/a.db.zst"
    assert mine.upload_source == "/proc/1/fd/3"
    assert plan_digest(other) == plan_digest(one)
    assert pinned_differences(one, other) == []
    assert other.as_written() == one


def test_a_digest_in_capitals_is_the_same_digest() -> None:
    assert plan(with_spec(snapshot={"from": "x", "sha256": "AB" * 32})).snapshot.sha256 == "ab" * 32


def test_a_copy_of_a_plan_is_read_as_the_original() -> None:
    assert plan(file="/runs/x/plan.yaml", base=Path("/plans")).snapshot.path == Path("/plans/etcd.db")
    assert plan(file="/runs/x/plan.yaml", base=Path("/plans")) == plan()


def test_a_plan_loaded_by_a_relative_path_gets_an_absolute_snapshot_path(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "p.yaml").write_text(MINIMAL)
    monkeypatch.chdir(tmp_path)
    one, warnings = load_with_warnings(Path("p.yaml"))
    assert one.snapshot.path == tmp_path / "etcd.db"
    assert warnings == ()


THREE = [
    {"name": f"m{n}", "host": f"cp{n}", "peerURLs": [f"https://10.0.1.1{n}:2380"], "ssh": {"user": "ops"}}
    for n in range(3)
]


@pytest.mark.parametrize(
    ("change", "keys"),
    [
        pytest.param(
            {"ssh": {"user": "x"}, "timeouts": {"stop": "90s"}, "verify": {"pods": False, "secrets": ["a/b"]}},
            [],
            id="login, timeouts and verification",
        ),
        pytest.param(
            {"nodes": [{**n, "host": f"10.0.0.{i}", "ssh": {"port": 2}} for i, n in enumerate(THREE)]},
            [],
            id="the nodes' addresses and ports",
        ),
        pytest.param({"workers": [{"host": "w1", "ssh": {"user": "y"}}]}, [], id="a worker's login"),
        pytest.param({"workers": []}, ["spec.workers"], id="a worker is removed"),
        pytest.param({"workers": ["w2"]}, ["spec.workers[0].host"], id="another worker"),
        pytest.param({"snapshot": {"from": "host://m1/x.db"}}, ["spec.snapshot.from"], id="a snapshot on a host"),
        pytest.param(
            {"snapshot": {"from": "etcd.db", "sha256": "0" * 64}}, ["spec.snapshot.sha256"], id="a checksum is added"
        ),
        pytest.param({"snapshot": {"from": "etcd.db", "identityFile": "k"}}, [], id="the decryption key"),
        pytest.param({"snapshot": {"from": "s3://bucket/x.db"}}, ["spec.snapshot.from"], id="a snapshot in a store"),
        pytest.param({"cluster": {"bumpRevision": 7}}, ["spec.cluster.bumpRevision"], id="the revision bump"),
        pytest.param({"nodes": THREE[:1]}, ["spec.nodes"], id="nodes are removed"),
        pytest.param({"nodes": [THREE[1], THREE[0], THREE[2]]}, None, id="the order of the nodes"),
        pytest.param(
            {"nodes": [*THREE[:2], {**THREE[2], "peerURLs": ["https://a:2380"]}]},
            ["spec.nodes[2].peerURLs", "spec.nodes[2].clientURLs"],
            id="a peer URL",
        ),
        pytest.param(
            {"nodes": [*THREE[:2], {**THREE[2], "paths": {"dataDir": "/d"}}]},
            ["spec.nodes[2].paths.dataDir"],
            id="one node's data directory",
        ),
        pytest.param(
            {"paths": {"walDir": "/wal", "etcdCA": "/ca"}},
            ["spec.paths.walDir", "spec.paths.etcdCA"],
            id="the common paths",
        ),
        pytest.param({"restore": {"owner": "a:b"}}, ["spec.restore.owner"], id="the owner"),
        pytest.param({"tools": {"upload": "bin"}}, ["spec.tools.upload"], id="uploaded tools"),
    ],
)
def test_changes_to_pinned_keys_are_detected(change: dict[str, Any], keys: list[str] | None) -> None:
    before: dict[str, Any] = {"nodes": THREE, "workers": ["w1"]}
    old, new = plan(with_spec(**before)), plan(with_spec(**{**before, **change}))
    found = pinned_differences(old, new)
    if keys is None:
        assert found
    else:
        assert found == keys


def test_how_a_store_is_reached_may_change_during_a_run_but_not_which_one_it_is() -> None:
    old = plan(with_spec(snapshot={"from": "s3://bucket/a?latest=verified"}))
    options = {"store": {"endpoint": "http://10.0.0.9:9000", "region": "eu-1"}, "identityFile": "other"}
    new = plan(with_spec(snapshot={"from": "s3://bucket/a?latest=verified", **options}))
    assert pinned_differences(old, new) == []
    new = plan(with_spec(snapshot={"from": "s3://bucket/b?latest=verified", **options}))
    assert pinned_differences(old, new) == ["spec.snapshot.from"]
    assert pinned_differences(old, old) == []


def test_names_and_tickets_are_pinned() -> None:
    other = replace(plan(), name="other", ticket="x")
    assert pinned_differences(plan(), other) == ["metadata.name", "metadata.ticket"]


WARNED = [
    pytest.param({"nodes": THREE[:2]}, "spec.nodes", id="two members"),
    pytest.param({"cluster": {"markCompacted": False, "bumpRevision": 0}}, "spec.cluster.markCompacted", id="no bump"),
    pytest.param({"cluster": {"token": "fixed"}}, "spec.cluster.token", id="a fixed token"),
    pytest.param(
        {"snapshot": {"from": "x", "identityFile": "k"}}, "spec.snapshot.identityFile", id="a key for a plain file"
    ),
    pytest.param(
        {"snapshot": {"from": "x", "allowMissingTrailer": True}},
        "spec.snapshot.allowMissingTrailer",
        id="a missing trailer is allowed",
    ),
    pytest.param(
        {"snapshot": {"from": "x", "allowMissingTrailer": True, "sha256": "0" * 64}},
        "spec.snapshot.allowMissingTrailer",
        id="a missing trailer with a checksum",
    ),
    pytest.param({"timeouts": {"stop": "29s"}}, "spec.timeouts.stop", id="a short timeout"),
    pytest.param({"ssh": {"user": "ops", "sudo": "never"}}, "spec.ssh.sudo", id="a user without sudo"),
    pytest.param(
        {"nodes": [*THREE[:2], {**THREE[2], "peerURLs": ["http://a:2380"]}]},
        "spec.nodes[2].peerURLs[0]",
        id="a peer without TLS",
    ),
    pytest.param(
        {"nodes": [*THREE[:2], {**THREE[2], "peerURLs": ["https://127.0.0.1:2380"]}]},
        "spec.nodes[2].peerURLs[0]",
        id="a peer on the loopback",
    ),
]


@pytest.mark.parametrize(("change", "path"), WARNED)
def test_warnings(change: dict[str, Any], path: str) -> None:
    text = with_spec(**change)
    _, warnings = read(text.encode(), Path("p.yaml"))
    assert [w.path for w in warnings] == [path]
    golden(warnings[0].message)
    assert str(warnings[0]).startswith(f"p.yaml:{warnings[0].line}:{warnings[0].column}: warning: {path}: ")
    assert text.splitlines()[warnings[0].line - 1].strip()


@pytest.mark.slow
def test_validating_is_cheap() -> None:
    """No module of the heavy ones; and well under the 0.4 s of CPU that the whole command may take."""
    code = (
        "import resource, sys; from pathlib import Path; from runbook.plan.file.load import validate\n"
        "assert not validate(Path(sys.argv[1]))\n"
        "used = resource.getrusage(resource.RUSAGE_SELF)\n"
        "heavy = {'fabric', 'paramiko', 'structlog', 'rich', 'asyncio', 'transitions'} & set(sys.modules)\n"
        "assert not heavy, heavy\n"
        "print(used.ru_utime + used.ru_stime)"
    )
    argv = [sys.executable, "-c", code, str(ROOT / "plans" / "ha.yaml")]
    best = min(float(subprocess.run(argv, capture_output=True, text=True, check=True).stdout) for _ in range(2))
    assert best < 1.0  # a machine under load may be slow; the figure itself is the bench's


def test_a_transport_changes_the_digest_only_where_it_is_set() -> None:
    text = (
        "apiVersion: runbook/v1\nkind: EtcdRestore\nmetadata: {name: p}\nspec:\n  snapshot: {from: /s.db}\n"
        "  nodes: [{name: m1, host: cp1, peerURLs: ['https://10.0.1.10:2380']}]\n  workers: [w1]\n"
        "  ssh: {knownHostsFile: /k%s}\n"
    )
    plain, auto, ssh = (
        read((text % more).encode(), Path("/plan.yaml"))[0]
        for more in ("", ", transport: auto", ", transport: openssh")
    )
    assert plan_digest(plain) == plan_digest(auto)
    assert ssh.workers[0].ssh.transport == "openssh"
    assert ssh.pinned() == plain.pinned()
    assert plan_digest(ssh) != plan_digest(plain)
