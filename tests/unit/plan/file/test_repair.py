"""Repair plans: their errors, and what they share with a restore's."""

from pathlib import Path

import pytest

from runbook.plan.file import load as planfile
from runbook.plan.file.pinned import pinned_differences
from runbook.plan.file.problems import PlanErrors
from runbook.plan.file.schema import REPAIR, schema
from runbook.plan.plan import RepairPlan
from runbook.plan.plan_digest import plan_digest
from tests.support import repair_plans
from tests.support.repair_plans import plan, text


@pytest.mark.parametrize(
    ("entries", "line", "where", "said"),
    [
        pytest.param("replace: m9", 6, "spec.repair[0].replace", "m1, m2, m3", id="an unknown node"),
        pytest.param("replce: m1", 6, "spec.repair[0].replce", "did you mean replace?", id="a misspelt verb"),
        pytest.param("restart: m1, replace: m2", 6, "spec.repair[0]", "exactly one", id="two verbs"),
        pytest.param("compactTo: 5", 6, "spec.repair[0]", "exactly one", id="no verb"),
        pytest.param("clearAlarm: nospace", 6, "spec.repair[0].clearAlarm", "NOSPACE", id="an alarm in lower case"),
        pytest.param(
            "restart: m1, compactTo: 5", 6, "spec.repair[0].compactTo", "clearAlarm", id="an option of another verb"
        ),
        pytest.param("remove: 'a;reboot'", 6, "spec.repair[0].remove", "allowed", id="shell syntax in a name"),
        pytest.param(
            "replace: m1, thenStart: [m1]", 6, "spec.repair[0].thenStart", "other nodes", id="a node starts itself"
        ),
        pytest.param("replace: m1; replace: m1", 7, "spec.repair[1].replace", "twice", id="a node is replaced twice"),
        pytest.param(
            "remove: m1; restart: m1", 7, "spec.repair[1].restart", "not a member", id="a removed member is restarted"
        ),
        pytest.param("replace: m1; add: m1", 7, "spec.repair[1].add", "a member", id="an existing member is added"),
        pytest.param(
            "remove: m1; remove: m2; remove: m3",
            8,
            "spec.repair[2].remove",
            "another working member",
            id="every member is removed",
        ),
        pytest.param("restart: m2; fence: m1", 7, "spec.repair[1].fence", "first", id="a fence comes too late"),
        pytest.param("fence: m1; restart: m1", 7, "spec.repair[1].restart", "fences", id="a fenced node is restarted"),
        pytest.param(
            "fence: m1; replace: m2, thenStart: [m1]",
            7,
            "spec.repair[1].replace",
            "fences",
            id="a fenced node is started afterwards",
        ),
        pytest.param(
            "fence: m1; fence: m2; replace: m3",
            8,
            "spec.repair[2].replace",
            "another working member",
            id="all other members are fenced",
        ),
        pytest.param(
            "restart: m1, manifestFrom: ../etcd.yaml",
            6,
            "spec.repair[0].manifestFrom",
            "absolute",
            id="a relative manifest path",
        ),
    ],
)
def test_one_mistake_is_one_error(entries: str, line: int, where: str, said: str, tmp_path: Path) -> None:
    (file := tmp_path / "plan.yaml").write_text(text(entries))
    (problem,) = planfile.validate(file)
    assert str(problem).startswith(f"{file}:{line}:")
    assert f": {where}: " in str(problem)
    assert said in str(problem)


@pytest.mark.parametrize(
    "member",
    [
        pytest.param("8e9e05c52164694d", id="hexadecimal"),
        pytest.param("0123456789012345", id="digits with a leading zero"),
        pytest.param("1e10", id="like a number with an exponent"),
    ],
)
def test_an_id_stays_text(member: str) -> None:
    assert plan(f"remove: {member}").repair[0].target == member


def test_a_command_that_needs_a_snapshot_refuses_a_repair() -> None:
    with pytest.raises(PlanErrors):
        planfile.read(text("restart: m1").encode(), Path("plan.yaml"))


@pytest.mark.parametrize(
    ("entry", "key", "back"),
    [
        pytest.param(
            "replace: m1, discardWrites: true", "discardWrites", "discardWrites", id="the consent to lose writes"
        ),
        pytest.param("reissueCertificates: m1", "reissueCertificates", "replace", id="the verb"),
    ],
)
def test_a_resume_may_not_change_a_verb_or_the_consent_to_lose_writes(entry: str, key: str, back: str) -> None:
    one, other = plan("replace: m1"), plan(entry)
    assert pinned_differences(one, other) == [f"spec.repair[0].{key}"]
    assert pinned_differences(other, one) == [f"spec.repair[0].{back}"]


def test_the_repairs_are_pinned() -> None:
    one, other = plan("replace: m1"), plan("replace: m2")
    assert pinned_differences(one, other) == ["spec.repair[0].replace"]
    assert plan_digest(one) != plan_digest(other)


def test_the_other_keys_are_those_of_a_restore() -> None:
    own, theirs = (dict(one["$defs"]) for one in (schema(REPAIR), schema()))
    del own["repair"]
    of_restore = ("snapshot", "cluster", "step", "steps")
    assert own == {name: part for name, part in theirs.items() if name not in of_restore}


def test_a_repair_has_no_snapshot() -> None:
    made = repair_plans.plan("restart: m1")
    assert isinstance(made, RepairPlan)
    assert not hasattr(made, "snapshot")
    with pytest.raises(TypeError):
        _ = made.as_restore


def test_the_digest_has_the_verb() -> None:
    text = b"""{apiVersion: runbook/v1, kind: EtcdRepair, metadata: {name: a}, spec: {repair: [{%s: m1}],
      ssh: {knownHostsFile: /k}, nodes: [{name: m1, host: cp1, peerURLs: ["https://10.0.1.1:2380"]}]}}"""
    restart, fence = (planfile.read(text % verb, Path("/p.yaml"), repairs=True)[0] for verb in (b"restart", b"fence"))
    assert plan_digest(restart) != plan_digest(fence)
    assert restart.pinned() != fence.pinned()
