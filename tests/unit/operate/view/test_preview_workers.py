"""The preview of a plan with many workers: short for a person, and complete for a program."""

from dataclasses import replace

import pytest

from runbook.operate.outline import outline_run
from runbook.operate.planning.digest import digest_of, with_digest
from runbook.operate.view.preview import document, summary, text
from runbook.plan.plan import Plan, Ssh, Worker
from runbook.plan.step import RunInputs
from runbook.plan.workers import MAX_PARALLEL_WORKERS
from tests.support.fake.sessions import PROCEDURE, plan

INPUTS = RunInputs(sha256="ab" * 32)
MANY = MAX_PARALLEL_WORKERS + 8


def add_workers(count: int) -> Plan:
    return replace(plan(3), workers=tuple(Worker(f"w{number}.invalid") for number in range(1, count + 1)))


@pytest.mark.parametrize(
    ("count", "step", "hosts"),
    [
        pytest.param(0, "RestartWorkerKubelets", "no host", id="no worker"),
        pytest.param(1, "RestartWorkerKubelets", "1 worker", id="one worker"),
        pytest.param(MANY, "RestartWorkerKubelets", f"{MANY} workers", id="only workers"),
        pytest.param(MANY, "VerifyCluster", f"all nodes and {MANY} workers", id="nodes and workers"),
        pytest.param(MANY, "StopEtcd", "all nodes", id="only nodes"),
    ],
)
def test_a_steps_workers_are_counted(count: int, step: str, hosts: str) -> None:
    outline = outline_run(add_workers(count), INPUTS, PROCEDURE)
    (part,) = [part for part in outline.steps if part.step.id() == step]
    assert summary.describe_hosts(outline, part) == hosts


def test_the_short_preview_does_not_grow_with_the_workers() -> None:
    with_ten = summary.render(with_digest(add_workers(10), INPUTS, PROCEDURE))
    with_thousand = summary.render(with_digest(add_workers(1000), INPUTS, PROCEDURE))
    assert with_thousand.count("\n") == with_ten.count("\n")
    assert len(with_thousand) < 1.1 * len(with_ten)


@pytest.mark.slow
def test_the_full_previews_have_the_commands_of_every_worker() -> None:
    many = add_workers(MANY)
    names = [worker.name for worker in many.workers]
    steps = {step["id"]: step for step in document.document(with_digest(many, INPUTS, PROCEDURE))["steps"]}
    assert list(steps["RestartWorkerKubelets"]["hosts"]) == names
    assert f"on {', '.join(names)}:" in text.render(with_digest(many, INPUTS, PROCEDURE), appendix=False)


@pytest.mark.slow
def test_all_previews_have_the_digest_that_a_run_compares() -> None:
    many = add_workers(MANY)
    digest = digest_of(many, INPUTS, PROCEDURE)
    assert summary.render(with_digest(many, INPUTS, PROCEDURE)).endswith(digest)
    assert text.render(with_digest(many, INPUTS, PROCEDURE)).endswith(digest)
    assert document.document(with_digest(many, INPUTS, PROCEDURE))["digest"] == digest


@pytest.mark.slow
@pytest.mark.parametrize(
    "last_worker",
    [
        pytest.param(Worker("other.invalid"), id="another host"),
        pytest.param(Worker(f"w{MANY}.invalid", Ssh(port=2222)), id="another port"),
    ],
)
def test_the_digest_covers_the_last_worker(last_worker: Worker) -> None:
    many = add_workers(MANY)
    changed = replace(many, workers=(*many.workers[:-1], last_worker))
    assert digest_of(changed, INPUTS, PROCEDURE) != digest_of(many, INPUTS, PROCEDURE)
