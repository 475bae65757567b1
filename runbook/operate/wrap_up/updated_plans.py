"""Write an updated copy of each of the team's plans that still names the hosts from before the run."""

import contextlib

from runbook.base.files import replace_file
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice.outdated_plans import find_team_plans
from runbook.plan.plan import Plan


def write_updated_copies(history: RunHistory, plan: Plan) -> None:
    """Write the copies that ``outdated_plans.list_tasks`` offers. If that fails, the task says what to edit instead."""
    for team_plan in find_team_plans(history, plan):
        if team_plan.is_outdated:
            with contextlib.suppress(OSError):
                replace_file(team_plan.copy_path(history.run_id), team_plan.updated_text.encode(), None)
