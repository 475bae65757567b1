"""A plan that waits in a team's repository: the forms that people type, and today's source."""

from dataclasses import fields
from pathlib import Path

import pytest

from runbook.plan import plan as model
from runbook.plan import repairs
from runbook.plan.file import snapshot_option
from runbook.plan.file.load import load_with_warnings, read
from runbook.plan.file.pinned import pinned_differences
from runbook.plan.file.problems import PlanErrors, Problem
from runbook.plan.file.schema import REPAIR, RESTORE
from runbook.plan.plan_digest import plan_digest
from runbook.plan.plan_keys import key_of, keys_by_field
from tools.plan_reference import keys

FILE = Path("/repository/prod/plan.yaml")
PLAN = """\
apiVersion: runbook/v1
kind: EtcdRestore
metadata: {name: prod}
spec:
  snapshot: {from: "etcd.db"}
  nodes:
    - {name: m1, host: "cp1", peerURLs: ["https://10.0.1.10:2380"]}
"""


def read_plan(text: str = PLAN) -> model.RestorePlan:
    return read(text.encode(), FILE)[0].as_restore


def require_one_problem(text: str) -> Problem:
    with pytest.raises(PlanErrors) as caught:
        read_plan(text)
    (problem,) = caught.value.problems
    return problem


@pytest.mark.parametrize(
    ("typed", "login"),
    [
        pytest.param("ops@cp1:2222", ("ops", "cp1", 2222), id="user and port"),
        pytest.param("cp1:2222", ("all", "cp1", 2222), id="only a port"),
        pytest.param("ann@example.org@cp1", ("ann@example.org", "cp1", 22), id="an at sign in the user"),
        pytest.param("ops@[fd00::1]:2222", ("ops", "fd00::1", 2222), id="IPv6 with a port"),
        pytest.param("ops@fd00::1", ("ops", "fd00::1", 22), id="IPv6 with a user"),
        pytest.param("fd00::1:22", ("all", "fd00::1:22", 22), id="IPv6 that seems to end in a port"),
    ],
)
def test_a_host_may_have_its_user_and_port(typed: str, login: tuple[str, str, int]) -> None:
    common = PLAN + "  ssh: {user: all}\n"
    node = read_plan(common.replace("cp1", typed)).nodes[0]
    worker = read_plan(common.replace("cp1", "cp9") + f'  workers: ["{typed}"]\n').workers[0]
    user, host, port = login
    for place in (node, worker):
        assert place.ssh.user == user
        assert place.host == host
        assert place.ssh.port == port


@pytest.mark.parametrize(
    "typed",
    [
        pytest.param("@cp1", id="an empty user"),
        pytest.param("ops@", id="an empty host"),
        pytest.param("cp1:0", id="port zero"),
        pytest.param("cp1:70000", id="too high a port"),
        pytest.param("-o@cp1", id="a user like an option"),
        pytest.param("ops@-cp1", id="a host like an option"),
        pytest.param("a b@cp1", id="a space in the user"),
        pytest.param("ssh://o@cp1", id="a URL"),
    ],
)
def test_the_user_and_port_in_a_host_are_validated(typed: str) -> None:
    assert require_one_problem(PLAN.replace("cp1", typed)).path.startswith("spec.nodes[0].")


def test_a_host_and_its_ssh_must_agree() -> None:
    assert require_one_problem(PLAN.replace('"cp1"', "ops@cp1, ssh: {user: ann}")).path == "spec.nodes[0].ssh.user"


def test_merged_keys_give_way_to_own_and_to_earlier_ones() -> None:
    workers = """\
  workers:
    - &first {host: ann@w1, ssh: &login {port: 1, sudo: always}}
    - {host: w2, <<: *first}
    - {host: w3, ssh: {<<: [{port: 3}, *login]}}
"""
    logins = [(w.host, w.ssh.user, w.ssh.port, w.ssh.sudo) for w in read_plan(PLAN + workers).workers]
    assert logins == [("w1", "ann", 1, "always"), ("w2", "root", 1, "always"), ("w3", "root", 3, "always")]
    assert require_one_problem(PLAN + "  ssh: {<<: text}\n").path == "spec.ssh"
    assert require_one_problem(PLAN + "  ssh: {<<: {usr: ops}}\n").path == "spec.ssh.usr"


def test_a_local_path_may_go_up_but_one_on_a_host_may_not() -> None:
    assert read_plan(PLAN.replace("etcd.db", "../backups/etcd.db")).snapshot.path == Path("/repository/backups/etcd.db")
    assert read_plan(PLAN.replace("etcd.db", "../etcd.db.gz")).snapshot.source == "file:///repository/etcd.db.gz"
    assert require_one_problem(PLAN.replace("etcd.db", "host://m1/srv/../etcd.db")).path == "spec.snapshot.from"
    assert require_one_problem(PLAN + "  paths: {dataDir: /srv/../etcd}\n").path == "spec.paths.dataDir"


def test_labels_and_descriptions_change_nothing() -> None:
    more = 'name: prod, description: "a\\nb", labels: {tier: 1}, annotations: {example.org/owner: ""}'
    assert plan_digest(read_plan(PLAN.replace("name: prod", more))) == plan_digest(read_plan())


@pytest.mark.parametrize(
    ("source", "right"),
    [
        pytest.param("${SNAPSHOT}", "--snapshot", id="a variable in braces"),
        pytest.param("$HOME/etcd.db", "--snapshot", id="a variable in a path"),
        pytest.param("{{ snapshot }}", "--snapshot", id="a template"),
        pytest.param("s3://bucket/$DAY.db", "--snapshot", id="a variable in a URL"),
        pytest.param("/opt/backup/etcd-*.db", "/opt/backup?latest=verified", id="a local pattern"),
        pytest.param("host://m1/opt/etcd-*.db", "host://m1/opt?latest=verified", id="a pattern on a host"),
        pytest.param("m1:/opt/etcd.db", "host://m1/opt/etcd.db", id="scp's form with a node"),
        pytest.param("root@cp1:/opt/etcd.db", "host://m1/opt/etcd.db", id="scp's form with a login"),
    ],
)
def test_a_placeholder_is_named_with_the_right_form(source: str, right: str) -> None:
    try:
        problems = read(PLAN.replace("etcd.db", source).encode(), FILE)[1]
    except PlanErrors as errors:
        problems = errors.problems
    (problem,) = problems
    assert right in problem.message


@pytest.mark.parametrize(
    "source",
    [
        pytest.param("etcd-2026-04-09_14:00:00/snapshot.db", id="colons in a time"),
        pytest.param("s3://bucket/a?latest", id="the latest in a store"),
        pytest.param("a.db?until=7", id="a revision to stop at"),
    ],
)
def test_a_real_source_is_not_taken_for_a_placeholder(source: str) -> None:
    assert read(PLAN.replace("etcd.db", source).encode(), FILE)[1] == ()


def test_a_wrong_peer_port_and_an_unquoted_colon_get_specific_errors() -> None:
    assert "2380" in require_one_problem(PLAN.replace("2380", "2379")).message
    assert "quotes" in require_one_problem(PLAN + '  verify:\n    checks:\n      - run: curl -H "Host: a" x\n').message


def test_a_key_that_a_field_declares_exists() -> None:
    known = {key.path for kind in (RESTORE, REPAIR) for key in keys(kind)}
    for kind in (model.RestorePlan, model.RepairPlan, model.RunsAs):
        for field in fields(kind):
            if field.compare and field.name != "runs_as":
                assert known & {key_of(field), f"spec.{key_of(field)}"}, field.name
    for repair in repairs.KINDS.values():
        assert {f"spec.repair[].{key}" for key in keys_by_field(repair).values() if key != "target"} <= known
    changed = read_plan(PLAN + "  restore: {startKubelet: true}\n")
    assert pinned_differences(read_plan(), changed) == ["spec.restore.startKubelet"]


@pytest.mark.parametrize(
    "written",
    [
        pytest.param('from: "${SNAPSHOT}", ', id="a placeholder"),
        pytest.param("", id="no source"),
        pytest.param('from: "s3://bucket/a.db", store: {region: eu}, ', id="a source in a store"),
    ],
)
def test_the_option_replaces_the_source_and_keeps_the_checksum(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, written: str
) -> None:
    file = tmp_path / "prod/plan.yaml"
    file.parent.mkdir()
    file.write_text(PLAN.replace('from: "etcd.db"', f"{written}sha256: {'1' * 64}"))
    monkeypatch.chdir(tmp_path)
    given, warnings = load_with_warnings(file, snapshot=snapshot_option.make_absolute("to day.db"))
    assert given.snapshot.path == tmp_path / "to day.db"
    assert given.snapshot.sha256 == "1" * 64
    assert warnings == ()
    assert read_plan(given.text.decode()) == given


def test_the_key_of_the_plans_own_source_gives_no_warning_with_the_option(tmp_path: Path) -> None:
    file = tmp_path / "plan.yaml"
    file.write_text(PLAN.replace('from: "etcd.db"', 'from: "s3://bucket/prod?latest", identityFile: /keys/age'))
    _, warnings = load_with_warnings(file, snapshot="member://freshest")
    assert warnings == ()


@pytest.mark.parametrize(
    "typed",
    [
        pytest.param("", id="empty"),
        pytest.param("${SNAPSHOT}", id="a placeholder"),
        pytest.param("m1:/opt/etcd.db", id="scp's form"),
        pytest.param("ftp://a/b.db", id="an unknown scheme"),
    ],
)
def test_the_option_refuses_what_is_no_source(typed: str) -> None:
    with pytest.raises(ValueError, match=r"empty|looks like|scheme"):
        snapshot_option.make_absolute(typed)
