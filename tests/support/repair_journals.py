"""The history of a repair that has reached a given step."""

from runbook.engine.runs.run_history import RunHistory
from runbook.operate.registry import procedure_for_plan
from runbook.operate.replay import replay
from runbook.plan.repairs import repairs_for_journal
from tests.support.journal_lines import line, step
from tests.support.repair_plans import plan


def history_at(entries: str, last: str, state: str = "repairing", to: str = "ACTING") -> RunHistory:
    made = plan(entries)
    procedure = procedure_for_plan(made)
    header = {"run": "r", "version": "0.2.0", "procedure": procedure.name, "repair": repairs_for_journal(made.repair)}
    order = [one.id() for one in procedure.steps]
    steps = [step(1, name, to if name == last else "DONE") for name in order[: order.index(last) + 1]]
    moved = line("state", 2, to=state, **{"from": "preparing"})
    return replay([line("run", 0, nodes=["m1", "m2", "m3"], **header), *steps, moved])
