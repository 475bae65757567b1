"""A command's preconditions, in the order in which the command asks them. Each returns why there is nothing to do."""

from runbook.operate import preconditions


def check_resume(history, run_id):
    return preconditions.why_nothing_to_resume(history) or preconditions.require_resumable(history, run_id)


def check_rollback(history, run_id, **options):
    no_work = preconditions.why_nothing_to_roll_back(history)
    return no_work or preconditions.require_rollback_allowed(history, run_id, **options)


def check_finish(history, run_id, **options):
    return preconditions.why_nothing_to_finish(history) or preconditions.require_finishable(history, run_id, **options)
