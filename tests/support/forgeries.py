"""Forge the copy of a run on one hostile host."""

import json
import shutil
from typing import Any

from runbook.engine.runs.signing import PUBLIC_KEY_FIELD
from tests.support.adoption import HOSTS, AdoptionScene, journal_up_to
from tests.support.journal_chain import append_chained, make_key

EVIL = make_key(666)


def signed_again(raw: bytes, **first: Any) -> bytes:
    """The same journal, from its first line on signed with the hostile host's key."""
    lines = [{k: v for k, v in json.loads(line).items() if k != PUBLIC_KEY_FIELD} for line in raw.splitlines()]
    return append_chained(EVIL, lines[0] | first, *lines[1:])


def endorse(place: AdoptionScene, epoch: int = 1, *, alone: bool = False) -> None:
    path = place.dir("m3") / "claims"
    path.write_text(("" if alone else path.read_text()) + f"{epoch} ee {EVIL.public_key}\n")
    (place.dir("m3") / "epoch").write_text(f"{epoch} ee\n")


def killed_in_the_swap(place: AdoptionScene) -> bytes:
    """The engine's journal, as its hosts have it; its machine is gone."""
    run = place.begin()
    for name in HOSTS:
        (place.dir(name) / "commands").mkdir(exist_ok=True)
    place.command("SwapData.do.1.17.0")
    place.engine(run, "a1", journal_up_to("SwapData", to="ACTING"))
    raw = run.journal_path.read_bytes()
    shutil.rmtree(run.path)
    place.machine("b")
    return raw
