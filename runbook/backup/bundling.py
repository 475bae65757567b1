"""Read the bundle that goes into a store with a snapshot."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from runbook.base.untrusted import ParseError
from runbook.model.bundle import Bundle
from runbook.model.step import Command, Result, Target
from runbook.supervisors.kubeadm import capture, control_plane, fit


@dataclass(frozen=True)
class Read:
    """A host's bundle, or ``why`` there is none."""

    bundle: Bundle | None = None
    why: str = ""
    warnings: tuple[str, ...] = ()


def read(n: Target, ask: Callable[[Sequence[Command]], Sequence[Result]]) -> Read:
    """A bundle that runbook could not use is stored too: a person can, and the CAs are irreplaceable."""
    try:
        bundle, warnings = capture.parse(n, ask([capture.question(n)])[0])
    except ParseError as error:
        return Read(why=f"cannot read the bundle on {n.name}: {error}")
    try:
        fit.keys_of(plane := control_plane.of(bundle))
        obstacles = "; ".join(plane.obstacles())
    except ParseError as error:
        obstacles = str(error)
    unusable = [f"runbook could not build new machines from this bundle: {obstacles}"] * bool(obstacles)
    return Read(bundle, "", (*warnings, *unusable))
