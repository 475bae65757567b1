"""A plan that waits in a team's repository: the forms that people type, and today's source."""

from __future__ import annotations

from dataclasses import fields
from pathlib import Path

import pytest

from runbook.model import plan as model
from runbook.model import repairs
from runbook.model.plan_digest import plan_digest
from runbook.model.plan_keys import key_of, keys_by_field
from runbook.planfile import snapshot_option
from runbook.planfile.load import load_with_warnings, read
from runbook.planfile.pinned import pinned_differences
from runbook.planfile.problems import PlanErrors
from runbook.planfile.schema import REPAIR, RESTORE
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


def plan(text: str = PLAN) -> model.RestorePlan:
    return read(text.encode(), FILE)[0].as_restore


def error(text: str) -> tuple[str, str]:
    with pytest.raises(PlanErrors) as caught:
        plan(text)
    (problem,) = caught.value.problems
    return problem.path, problem.message


@pytest.mark.parametrize(
    ("typed", "login"),
    [
        ("ops@cp1:2222", ("ops", "cp1", 2222)),
        ("cp1:2222", ("all", "cp1", 2222)),
        ("ann@example.org@cp1", ("ann@example.org", "cp1", 22)),
        ("ops@[fd00::1]:2222", ("ops", "fd00::1", 2222)),
        ("ops@fd00::1", ("ops", "fd00::1", 22)),
        ("fd00::1:22", ("all", "fd00::1:22", 22)),
    ],
)
def test_a_host_may_have_its_user_and_port(typed: str, login: tuple[str, str, int]) -> None:
    common = PLAN + "  ssh: {user: all}\n"
    node = plan(common.replace("cp1", typed)).nodes[0]
    worker = plan(common.replace("cp1", "cp9") + f'  workers: ["{typed}"]\n').workers[0]
    assert {(place.ssh.user, place.host, place.ssh.port) for place in (node, worker)} == {login}


@pytest.mark.parametrize(
    "typed", ["@cp1", "ops@", "cp1:0", "cp1:70000", "-o@cp1", "ops@-cp1", "a b@cp1", "ssh://o@cp1"]
)
def test_the_user_and_port_in_a_host_are_validated(typed: str) -> None:
    assert error(PLAN.replace("cp1", typed))[0].startswith("spec.nodes[0].")


def test_a_host_and_its_ssh_must_agree() -> None:
    assert error(PLAN.replace('"cp1"', "ops@cp1, ssh: {user: ann}"))[0] == "spec.nodes[0].ssh.user"


def test_merged_keys_give_way_to_own_and_to_earlier_ones() -> None:
    workers = """\
  workers:
    - &first {host: ann@w1, ssh: &login {port: 1, sudo: always}}
    - {host: w2, <<: *first}
    - {host: w3, ssh: {<<: [{port: 3}, *login]}}
"""
    logins = [(w.host, w.ssh.user, w.ssh.port, w.ssh.sudo) for w in plan(PLAN + workers).workers]
    assert logins == [("w1", "ann", 1, "always"), ("w2", "root", 1, "always"), ("w3", "root", 3, "always")]
    assert error(PLAN + "  ssh: {<<: text}\n")[0] == "spec.ssh"
    assert error(PLAN + "  ssh: {<<: {usr: ops}}\n")[0] == "spec.ssh.usr"


def test_a_local_path_may_go_up_but_one_on_a_host_may_not() -> None:
    assert plan(PLAN.replace("etcd.db", "../backups/etcd.db")).snapshot.path == Path("/repository/backups/etcd.db")
    assert plan(PLAN.replace("etcd.db", "../etcd.db.gz")).snapshot.source == "file:///repository/etcd.db.gz"
    assert error(PLAN.replace("etcd.db", "host://m1/srv/../etcd.db"))[0] == "spec.snapshot.from"
    assert error(PLAN + "  paths: {dataDir: /srv/../etcd}\n")[0] == "spec.paths.dataDir"


def test_labels_and_descriptions_change_nothing() -> None:
    more = 'name: prod, description: "a\\nb", labels: {tier: 1}, annotations: {example.org/owner: ""}'
    assert plan_digest(plan(PLAN.replace("name: prod", more))) == plan_digest(plan())


@pytest.mark.parametrize(
    ("source", "right"),
    [
        ("${SNAPSHOT}", "--snapshot"),
        ("$HOME/etcd.db", "--snapshot"),
        ("{{ snapshot }}", "--snapshot"),
        ("s3://bucket/$DAY.db", "--snapshot"),
        ("/opt/backup/etcd-*.db", "/opt/backup?latest=verified"),
        ("host://m1/opt/etcd-*.db", "host://m1/opt?latest=verified"),
        ("m1:/opt/etcd.db", "host://m1/opt/etcd.db"),
        ("root@cp1:/opt/etcd.db", "host://m1/opt/etcd.db"),
    ],
)
def test_a_placeholder_is_named_with_the_right_form(source: str, right: str) -> None:
    try:
        problems = read(PLAN.replace("etcd.db", source).encode(), FILE)[1]
    except PlanErrors as errors:
        problems = errors.problems
    assert [right in problem.message for problem in problems] == [True]


@pytest.mark.parametrize("source", ["etcd-2026-04-09_14:00:00/snapshot.db", "s3://bucket/a?latest", "a.db?until=7"])
def test_a_real_source_is_not_taken_for_a_placeholder(source: str) -> None:
    assert read(PLAN.replace("etcd.db", source).encode(), FILE)[1] == ()


def test_a_wrong_peer_port_and_an_unquoted_colon_get_specific_errors() -> None:
    assert "2380" in error(PLAN.replace("2380", "2379"))[1]
    assert "quotes" in error(PLAN + '  verify:\n    checks:\n      - run: curl -H "Host: a" x\n')[1]


def test_a_key_that_a_field_declares_exists() -> None:
    known = {key.path for kind in (RESTORE, REPAIR) for key in keys(kind)}
    for kind in (model.RestorePlan, model.RepairPlan, model.RunsAs):
        for field in fields(kind):
            if field.compare and field.name != "runs_as":
                assert known & {key_of(field), f"spec.{key_of(field)}"}, field.name
    for repair in repairs.KINDS.values():
        assert {f"spec.repair[].{key}" for key in keys_by_field(repair).values() if key != "target"} <= known
    assert pinned_differences(plan(), plan(PLAN + "  restore: {startKubelet: true}\n")) == ["spec.restore.startKubelet"]


@pytest.mark.parametrize("written", ['from: "${SNAPSHOT}", ', "", 'from: "s3://bucket/a.db", store: {region: eu}, '])
def test_the_option_replaces_the_source_and_keeps_the_checksum(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, written: str
) -> None:
    file = tmp_path / "prod/plan.yaml"
    file.parent.mkdir()
    file.write_text(PLAN.replace('from: "etcd.db"', f"{written}sha256: {'1' * 64}"))
    monkeypatch.chdir(tmp_path)
    given, warnings = load_with_warnings(file, snapshot=snapshot_option.make_absolute("to day.db"))
    assert (given.snapshot.path, given.snapshot.sha256, warnings) == (tmp_path / "to day.db", "1" * 64, ())
    assert plan(given.text.decode()) == given


def test_the_key_of_the_plans_own_source_gives_no_warning_with_the_option(tmp_path: Path) -> None:
    file = tmp_path / "plan.yaml"
    file.write_text(PLAN.replace('from: "etcd.db"', 'from: "s3://bucket/prod?latest", identityFile: /keys/age'))
    _, warnings = load_with_warnings(file, snapshot="member://freshest")
    assert warnings == ()


@pytest.mark.parametrize("typed", ["", "${SNAPSHOT}", "m1:/opt/etcd.db", "ftp://a/b.db"])
def test_the_option_refuses_what_is_no_source(typed: str) -> None:
    with pytest.raises(ValueError, match=r"empty|looks like|scheme"):
        snapshot_option.make_absolute(typed)
