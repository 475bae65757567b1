"""Kill a repair on the lab at a moment that has not been tried yet."""

from pathlib import Path

from runbook.engine.runs.journal import Line
from tests.lab.moments import Moment, Moments
from tests.support.driver.lab import LabDriver


def is_kill_moment(line: Line) -> Moment:
    """A command of a repair's own steps has ended, or such a step is done. A repeated command is the same moment."""
    if "-" not in line.get("step", ""):
        return ()
    if line["event"] == "end" and ".do." in line["key"]:
        return line["step"], line["host"], line["key"].rpartition(".")[2]
    return (line["step"],) if (line["event"], line.get("to")) == ("step", "DONE") else ()


def killed_at_a_new_moment(
    responder: LabDriver, words: tuple[str | Path, ...], seen: Moments, after: int = 0
) -> Moment:
    """Return the moment, or () if there was no new one, and the run is killed before its verification."""

    def is_new(line: Line) -> bool:
        return seen.is_new(is_kill_moment(line)) or line.get("step") in ("VerifyRepair", "VerifyUndelete")

    if words[0] == "run":
        seen.draw(responder, Path(words[1]))
    found = is_kill_moment(responder.kill_at(words, is_new, after=after))
    seen.tried.add(found)
    print("killed after", found)
    assert responder.get("m1", "era") == "kept"  # a linearizable read needs the quorum
    return found
