"""Tell the story where this machine allows it, and give the offline tour elsewhere."""

from __future__ import annotations

from dataclasses import asdict

from runbook.demo import cluster
from runbook.demo.narrator import Narrator
from runbook.demo.story import Story
from runbook.demo.tour import tour
from runbook.lab.errors import Missing


def show(narrator: Narrator) -> dict[str, object]:
    """Run the demo, and return its outcome for programs. Raises Failed."""
    try:
        with cluster.running() as running:
            proofs = Story(running, narrator).tell()
    except Missing as missing:
        narrator.heading("The offline tour: the commands that need no cluster")
        tour(narrator)
        narrator.heading("That was only the offline tour")
        narrator.say(f"No restore has run, because {missing}")
        return {"shown": "offline-tour", "reason": str(missing), "proofs": []}
    narrator.lines([""])
    narrator.say("The hosts and their data are removed. For a real cluster, type `runbook triage`.")
    return {"shown": "restore", "reason": "", "proofs": [asdict(proof) for proof in proofs]}
