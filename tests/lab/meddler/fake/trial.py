"""One case on the fake hosts, from the first command to the verdict."""

from functools import partial
from pathlib import Path

import pytest

from runbook.plan.transport import HOST_LOCK_PATH
from tests.lab.meddler.cases import Case, Interference, InvocationMode, Operation
from tests.lab.meddler.fake.acts import meddle
from tests.lab.meddler.fake.scene import FakeScene
from tests.lab.meddler.judge import Verdict, judge
from tests.lab.meddler.responder import respond


def trial(case: Case, home: Path) -> Verdict:
    """Beside the judge, the fake hosts have their own rules, such as that no data moves under a running etcd."""
    with pytest.MonkeyPatch.context() as patch:
        scene = FakeScene(case, home, patch)
        scene.interrupt(_prepare(scene), case.moment, partial(meddle, scene))
        respond(scene)
    record, world = scene.record, scene.world
    record.locked_hosts = [host.name for host in world.members if host.exists(HOST_LOCK_PATH)]
    record.loss_reports = " ".join(write.name for write in record.writes)  # without etcd, no list has real names
    violations = [violation for violation in dict.fromkeys(world.violations) if not _is_harmless(case, violation)]
    broken_rules = [f"rule: {violation}" for violation in violations]
    return Verdict([*judge(case, record), *broken_rules], record.commands)


def _is_harmless(case: Case, violation: str) -> bool:
    """The swap is what stops an API server that appears directly before it. Without etcd, that one serves nothing."""
    appears_before_swap = case.act is Interference.REWRITE and case.moment.place == "StopEtcd"
    return appears_before_swap and "data moved under a running ['kube-apiserver']" in violation


def _prepare(scene: FakeScene) -> list[str]:
    """Return the operation's command."""
    restore = ["run", str(scene.plan)]
    scene.write(is_accepted=True)
    if scene.case.operation is Operation.RESTORE:
        return restore
    restored = scene.type(scene.responder, restore, InvocationMode.YES)
    assert restored.code == 0, restored.shown[-2000:]
    scene.write(is_accepted=True)
    return ["rollback", scene.own_run(), "--discard-writes"]
