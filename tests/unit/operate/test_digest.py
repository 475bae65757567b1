"""The digest changes with whatever would be done, and with nothing else."""

import dataclasses
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from runbook.base.shell import Script
from runbook.operate.planning import digest
from runbook.operate.planning.digest import digest_of, with_digest
from runbook.operate.view.preview import document as preview
from runbook.plan.plan import CustomCheck, Plan, Recovery, Snapshot, Ssh, Tools, Verify, Worker
from runbook.plan.plan_digest import plan_digest
from runbook.plan.procedure import Procedure
from runbook.plan.step import Command, RunInputs, Step, Target
from runbook.restore import steps as kubeadm
from runbook.restore.steps.prepare import LockHosts
from tests.support.fake.sessions import PROCEDURE, plan
from tests.support.step_scripts import HOMES

RUN_INPUTS = RunInputs(sha256="ab" * 32, etcdctl_sha256="cd" * 32, etcdutl_sha256="ef" * 32)

FROM_FETCHING = ("name", "trouble", "base_copy", "recovery_report", "bundle", "bundled_ca", "by_date", "stamp")


def build_full_plan() -> Plan:
    """A plan with a value in every field."""
    base = plan(3, wal=True)
    ssh = Ssh(identity_file=Path("/id"), jump="bastion")
    return replace(
        base,
        ticket="INC-1",
        nodes=tuple(replace(node, ssh=ssh) for node in base.nodes),
        workers=(Worker("w1", ssh=ssh),),
        tools=Tools(upload=Path("/opt/tools")),
        snapshot=replace(base.snapshot, sha256="ab" * 32),
        verify=Verify(
            secrets=("default/known",), rbac=("clusterrole/x",), checks=(CustomCheck("pay", "local", "true", 5.0),)
        ),
    )


def mutate(value: Any) -> Iterator[tuple[str, Any]]:
    """Yield the value with one thing in it changed, for each thing in it."""
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        for field in dataclasses.fields(value):
            if not field.compare:  # where the plan came from, and which keys it leaves out
                continue
            if isinstance(value, Snapshot):
                if field.name in FROM_FETCHING:
                    continue
                typed = {"recovery": Recovery("m1"), "base": value, "literal": replace(value, source="/other")}
                if field.name in typed:
                    yield f".{field.name}", replace(value, **{field.name: typed[field.name]})
                    continue
            for path, other in mutate(getattr(value, field.name)):
                yield f".{field.name}{path}", replace(value, **{field.name: other})
    elif isinstance(value, tuple):
        for i, item in enumerate(value):
            for path, other in mutate(item):
                yield f"[{i}]{path}", (*value[:i], other, *value[i + 1 :])
        if value:
            yield "[-1] dropped", value[:-1]
    elif isinstance(value, bool):
        yield "", not value
    elif isinstance(value, int | float):
        yield "", value + 1
    elif isinstance(value, Path):
        yield "", value / "other"
    elif isinstance(value, str):
        yield "", f"{value}x"
    elif value is None:
        yield "", "m1"
    else:
        raise TypeError(type(value))


MUTATIONS = dict(mutate(build_full_plan()))


def test_every_field_of_a_plan_is_mutated() -> None:
    assert len(MUTATIONS) > 80
    for path in (".cluster.token", ".nodes[0].ssh.sudo", ".timeouts.stop", ".verify.checks[0].run", ".snapshot.node"):
        assert path in MUTATIONS


def test_the_plans_digest_changes_with_each_field() -> None:
    before = plan_digest(build_full_plan())
    assert [path for path, other in MUTATIONS.items() if plan_digest(other) == before] == []


def test_the_digest_changes_with_the_plans_digest(monkeypatch: pytest.MonkeyPatch) -> None:
    before = digest_of(build_full_plan(), RUN_INPUTS, PROCEDURE)
    monkeypatch.setattr(digest, "plan_digest", lambda _: "01" * 32)
    assert digest_of(build_full_plan(), RUN_INPUTS, PROCEDURE) != before


def test_the_digest_does_not_change_with_layout_place_run_or_holder() -> None:
    mine = digest_of(build_full_plan(), RUN_INPUTS, PROCEDURE)
    other_text = replace(build_full_plan(), text=b"# a comment\nthe plan", file=Path("/elsewhere/p.yaml"))
    assert digest_of(other_text, RUN_INPUTS, PROCEDURE) == mine
    other_run = replace(RUN_INPUTS, run="r-1", user_at_machine="me@here")
    assert digest_of(build_full_plan(), other_run, PROCEDURE) == mine


@pytest.mark.slow
@pytest.mark.parametrize("field", ["sha256", "etcdctl_sha256", "etcdutl_sha256"])
def test_the_digest_changes_with_the_checksum_of_each_input(field: str) -> None:
    changed: dict[str, Any] = {field: "01" * 32}
    other = replace(RUN_INPUTS, **changed)
    before = digest_of(build_full_plan(), RUN_INPUTS, PROCEDURE)
    assert digest_of(build_full_plan(), other, PROCEDURE) != before


def test_the_digest_of_a_snapshot_on_a_node_is_the_same_before_and_after_it_was_read() -> None:
    on_node = replace(plan(3), snapshot=replace(plan(3).snapshot, source="host://m1/s.db", node="m1"))
    before = digest_of(on_node, RunInputs(), PROCEDURE)
    assert digest_of(on_node, replace(RUN_INPUTS, run="r-1"), PROCEDURE) == before
    planned = replace(on_node, snapshot=replace(on_node.snapshot, sha256="ab" * 32))
    with_checksum = digest_of(planned, RUN_INPUTS, PROCEDURE)
    assert digest_of(planned, RunInputs(), PROCEDURE) == with_checksum
    assert with_checksum != before


USED = sorted(preview.document(with_digest(build_full_plan(), RUN_INPUTS, PROCEDURE))["scripts"])


@pytest.mark.slow
@pytest.mark.parametrize("name", ["SWAP", "SWAP_BACK", "SWAPPED", "PARK", "SWEEP"])
def test_the_digest_changes_with_a_script_in_any_role(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    before = digest_of(build_full_plan(), RUN_INPUTS, PROCEDURE)
    text = preview.document(with_digest(build_full_plan(), RUN_INPUTS, PROCEDURE))["scripts"][name]
    monkeypatch.setattr(HOMES[name], name, Script(name, f"{text}# changed\n"))
    assert digest_of(build_full_plan(), RUN_INPUTS, PROCEDURE) != before


def test_every_constant_script_is_named_by_its_constant() -> None:
    assert not [name for name in USED if name.startswith("PLAN-")]
    assert {"SWAP", "SWAP_BACK", "STOP", "START", "RESTORE", "LOCK", "SWEEP", "DATA_REPLACED"} <= set(USED)


class LockedOtherwise(LockHosts, id="LockHosts"):
    """Releases no lock."""

    def undo(self, target: Target) -> list[Command]:
        return []


def replace_step(change: Step | None, at: int) -> Procedure:
    steps = [s for i, s in enumerate(kubeadm.STEPS) if change is not None or i != at]
    if change is not None:
        steps[at] = change
    return replace(PROCEDURE, steps=tuple(steps))


@pytest.mark.slow
def test_the_digest_changes_with_the_procedure(monkeypatch: pytest.MonkeyPatch) -> None:
    mine = digest_of(build_full_plan(), RUN_INPUTS, PROCEDURE)
    digests = {mine}
    for at in range(len(kubeadm.STEPS)):
        digests.add(digest_of(build_full_plan(), RUN_INPUTS, replace_step(None, at)))
    swapped = list(kubeadm.STEPS)
    other = tuple(LockedOtherwise() if step is PROCEDURE.lock_step else step for step in kubeadm.STEPS)
    swapped[8], swapped[9] = swapped[9], swapped[8]
    digests.add(digest_of(build_full_plan(), RUN_INPUTS, replace(PROCEDURE, steps=tuple(swapped))))
    other_sweep = replace(PROCEDURE, sweep=lambda *_: [Command(("true",))])
    digests.add(digest_of(build_full_plan(), RUN_INPUTS, other_sweep))
    digests.add(digest_of(build_full_plan(), RUN_INPUTS, replace(PROCEDURE, steps=other)))
    later = replace(PROCEDURE, probe_may_swap_back=lambda target: PROCEDURE.probe_may_swap_back(target).within(1))
    digests.add(digest_of(build_full_plan(), RUN_INPUTS, later))
    assert len(digests) == len(kubeadm.STEPS) + 5
    monkeypatch.setattr(digest, "__version__", "99.0")
    assert digest_of(build_full_plan(), RUN_INPUTS, PROCEDURE) not in digests


@pytest.mark.slow
@pytest.mark.parametrize(
    "change",
    [
        pytest.param({"argv": ("true", "x")}, id="another argument"),
        pytest.param({"timeout": 61.0}, id="another timeout"),
        pytest.param({"changes": False}, id="it changes nothing"),
        pytest.param({"skips_wrapper": True}, id="it skips the wrapper"),
        pytest.param({"optional": True}, id="it is optional"),
    ],
)
def test_the_digest_changes_with_how_a_command_is_run(change: dict[str, Any]) -> None:
    base = Command(("true",))
    one = replace(PROCEDURE, sweep=lambda *_: [base])
    other = replace(PROCEDURE, sweep=lambda *_: [replace(base, **change)])
    assert digest_of(build_full_plan(), RUN_INPUTS, one) != digest_of(build_full_plan(), RUN_INPUTS, other)
