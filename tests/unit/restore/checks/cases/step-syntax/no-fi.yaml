plan:
  steps: [{name: hold, at: before-controllers, "on": m1, run: "if true; then echo held"}]
hosts:
  m1:
    answers:
      step_syntax.PARSE: 'syntax sh: 2: Syntax error: end of file unexpected (expecting "fi")'
finds:
- host: plan
  severity: blocks
  saw: spec.steps[0].run
