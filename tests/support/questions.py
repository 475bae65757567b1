"""The question before a restore, with the stakes that the flow works out from the same findings."""

from runbook.operate.consent.plan_stakes import stakes_of_plan
from runbook.operate.view.preview import question, restore


def render_question(plan, inputs, findings, screen=None):
    return question.render(plan, inputs, findings, stakes_of_plan(plan, inputs, findings), screen=screen)


def render_resume_question(plan, inputs, findings):
    return question.render_for_resume(plan, inputs, findings, stakes_of_plan(plan, inputs, findings))


def summarize_restore(plan, inputs, findings, screen):
    return restore.summarize_stakes(plan, inputs, findings, stakes_of_plan(plan, inputs, findings), screen)
