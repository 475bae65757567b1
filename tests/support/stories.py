"""Play some runs on the fake hosts and print what happened, without a word of prose.

The output must be the same in the environment of ``tests.scrambled``: no code may read a sentence.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from runbook.guidance import run_commands
from runbook.model.plan import Cluster
from runbook.procedures.replay import replay
from tests.fake import sweep
from tests.fake.hosts import Fuse
from tests.fake.sessions import RUN, Life, plan


def stories() -> Iterator[dict[str, Any]]:
    """Runs with accidents, refusals and halts: how each ends, what the journal has, and what to type next."""
    sweep.no_checks()

    def told(life: Life, ended: str) -> dict[str, Any]:
        past = replay(life.lines)
        keys = ("event", "step", "host", "from", "to", "trigger", "code", "reason", "generation")
        return {
            "ended": ended.partition(":")[0],
            "reference": life.error.reference if life.error else "",
            "state": (past.shown_state, past.halted_from, past.consented, past.served),
            "next": [step.verb for step in run_commands.advice(past, RUN)],
            "journal": [[line.get(key) for key in keys] for line in life.lines],
        }

    for at in range(5, 200, 26):
        for kind in ("engine", "power"):
            life = Life(plan())
            yield told(life, life.session("forward", Fuse(at, kind)))
            yield told(life, life.session("forward"))
            yield told(life, life.session("backward"))
    locked = Life(plan())
    locked.world.hosts["m2"].put("/var/lib/etcd-runbook.lock", '{"run": "other-1", "holder": "eve@laptop"}\n')
    yield told(locked, locked.session("forward"))
    small = Life(replace(plan(), cluster=Cluster(bump_revision=1)))
    yield told(small, small.session("forward"))
    yield told(small, small.session("backward"))
    alone = Life(plan())
    yield told(alone, alone.session("forward", silent=("m3",)))
    yield told(alone, alone.session("forward", silent=("m3",), without=("m3",)))
    yield told(alone, alone.session("forward"))
    yield told(alone, alone.session("finish"))


if __name__ == "__main__":
    for story in stories():
        sys.stdout.write(json.dumps(story) + "\n")
