"""Tell the story where this machine allows it, and give the offline tour elsewhere."""

import tempfile
from dataclasses import asdict
from pathlib import Path

from runbook.lab.build import write_private
from runbook.lab.demo import cluster
from runbook.lab.demo.desk import Workstation
from runbook.lab.demo.narrator import Narrator
from runbook.lab.demo.story import Story
from runbook.lab.errors import MissingProgram

SAMPLES = Path(__file__).parent / "samples"


def show(narrator: Narrator) -> dict[str, object]:
    """Run the demo, and return its outcome for programs. Raises DemoFailed."""
    try:
        with cluster.running_cluster() as running:
            proofs = Story(running, narrator).tell()
    except MissingProgram as missing:
        narrator.heading("The offline tour: the commands that need no cluster")
        show_tour(narrator)
        narrator.heading("That was only the offline tour")
        narrator.say(f"No restore has run, because {missing}")
        return {"shown": "offline-tour", "reason": str(missing), "proofs": []}
    narrator.show_lines([""])
    narrator.say("The hosts and their data are removed. To practise, type `runbook demo --shell`.")
    return {"shown": "restore", "reason": "", "proofs": [asdict(proof) for proof in proofs]}


def show_tour(narrator: Narrator) -> None:
    """Show the tour."""
    with tempfile.TemporaryDirectory(prefix="runbook-demo-") as home:
        desk = Workstation(Path(home))
        for sample in SAMPLES.iterdir():
            write_private(desk.home / sample.name, sample.read_bytes())

        def show(*words: str, max_lines: int) -> None:
            narrator.show_command("runbook", *words)
            narrator.show_lines(desk.runbook(*words), max_lines)

        narrator.heading("Is this snapshot intact?")
        show("snapshot", "verify", "before.db", max_lines=3)
        narrator.heading("What has changed between two snapshots?")
        show("snapshot", "diff", "before.db", "after.db", max_lines=12)
        narrator.heading("Get the deleted object back, for kubectl apply")
        show("snapshot", "extract", "before.db", "configmap/shop/prices", max_lines=14)
        narrator.heading("What would a restore do?")
        narrator.show_command("cat", "plan.yaml")
        narrator.show_lines((desk.home / "plan.yaml").read_text().splitlines())
        show("validate", "plan.yaml", max_lines=3)
        show("preview", "plan.yaml", max_lines=32)
