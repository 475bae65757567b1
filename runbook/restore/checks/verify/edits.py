"""After a restore or a late rollback, check that every edit of a volume or a Job was written."""

from collections.abc import Iterator

from runbook.base.text import list_first_few, plural
from runbook.plan.check import UNVERIFIED_RESULT, Answers, Check
from runbook.plan.edits import ChosenEdits
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs

MAX_NAMES = 20


class EditsWritten(Check, id="EditsWritten"):
    """The edits of volumes and Jobs were written."""

    advice = "Do the tasks under `Do by hand` for these objects at once, and then type `runbook finish --accept`."
    guards = UNVERIFIED_RESULT
    skip_on_catch_up = True

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Judge by what the host has reported. The objects themselves may have changed since the API answers."""
        if inputs.edits.transaction_count and inputs.unwritten_transactions is None:
            saw = "it is unknown whether the edits of volumes and Jobs were written: no host has reported that"
            yield self.blocks("", saw, "make sure that all hosts answer, then type `runbook resume`")
        elif unwritten := inputs.edits.select_unwritten(inputs.unwritten_transactions or ()):
            names = list_first_few([edit.object_name for edit in unwritten], MAX_NAMES)
            saw = f"these objects could not be edited, so Kubernetes may erase them or run them again: {names}"
            yield self.blocks("", saw, "do their tasks under `Do by hand` at once, then type `runbook finish --accept`")
        else:
            yield self.ok("", _describe_outcome(inputs.edits))


def _describe_outcome(chosen: ChosenEdits) -> str:
    """Say what was written, and what is unknown. The result has a task for the latter."""
    if chosen.failure:
        return f"it is unknown whether any edit was needed: {chosen.failure}"
    written = f"{plural(len(chosen.edits), 'edit was', 'edits were')} written"
    if not chosen.doubts:
        return written if chosen.edits else "none was needed"
    doubtful = [f"{doubt.kind}/{name}" for doubt in chosen.doubts for name in doubt.names]
    names = list_first_few(doubtful, MAX_NAMES, total=sum(doubt.count for doubt in chosen.doubts))
    return f"{written if chosen.edits else 'no edit was written'}; it is unknown whether these needed one: {names}"
