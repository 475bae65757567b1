"""Give one check its facts, from the answers that a test has written down."""

from runbook.control_plane.checks.surveyed import SurveyAnswers
from runbook.control_plane.facts.collecting import CollectorJob, Visit
from runbook.plan.check import plan_hosts
from runbook.plan.step import Result, RunInputs, Target

OWN = None


def survey_answers(plan, answers, *receivers, looked=None):
    """Each host's first answers go to these collectors, in turn. The rest, and those marked OWN, are the check's.

    As in a survey, no question is put twice: name a collector after those that it builds on.
    """
    own_answers = dict(answers)
    facts = {fact.field: {} for fact in receivers if fact}
    for host in plan_hosts(plan):
        if host.name not in answers:
            continue
        pairs = list(zip(receivers, answers[host.name], strict=False))
        marked = [result for receiver, result in pairs if receiver is OWN]
        own_answers[host.name] = (*marked, *answers[host.name][len(receivers) :])
        results_by_command = {}
        for fact in dict.fromkeys(receiver for receiver, _ in pairs if receiver):
            results = iter([result for receiver, result in pairs if receiver is fact])
            job = CollectorJob(fact, Visit(Target(plan, RunInputs(), host)))
            while job.questions:
                for command in job.questions.values():
                    if command not in results_by_command:
                        results_by_command[command] = next(results, Result(1))
                job.advance({name: results_by_command[command] for name, command in job.questions.items()})
            if job.fact is not None:
                facts[fact.field][host] = job.fact
    return SurveyAnswers({name: results for name, results in own_answers.items() if results or not name}, facts, looked)
