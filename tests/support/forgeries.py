"""Forge the copy of a run on one hostile host."""

from __future__ import annotations

import json
import shutil
from typing import Any

from runbook.runs.signing import PUBLIC_KEY_FIELD
from tests.support.adoption import HOSTS, Scene, reaches
from tests.support.journal_chain import a_key, chained

EVIL = a_key(666)


def resigned(raw: bytes, **first: Any) -> bytes:
    """The same journal, from its first line on signed with the hostile host's key."""
    lines = [{k: v for k, v in json.loads(line).items() if k != PUBLIC_KEY_FIELD} for line in raw.splitlines()]
    return chained(EVIL, lines[0] | first, *lines[1:])


def endorse(place: Scene, epoch: int = 1, *, alone: bool = False) -> None:
    path = place.dir("m3") / "claims"
    path.write_text(("" if alone else path.read_text()) + f"{epoch} ee {EVIL.public_key}\n")
    (place.dir("m3") / "epoch").write_text(f"{epoch} ee\n")


def killed_in_the_swap(place: Scene) -> bytes:
    """The engine's journal, as its hosts have it; its machine is gone."""
    run = place.begin()
    for name in HOSTS:
        (place.dir(name) / "commands").mkdir(exist_ok=True)
    place.command("SwapData.do.1.17.0")
    place.engine(run, "a1", reaches("SwapData", to="ACTING"))
    raw = run.journal_path.read_bytes()
    shutil.rmtree(run.path)
    place.machine("b")
    return raw
