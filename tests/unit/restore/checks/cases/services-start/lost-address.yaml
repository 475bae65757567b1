hosts:
  m2:
    answers:
      survey.MACHINE: {replace: {10.0.1.11: 10.0.9.9}}
finds:
- host: m2
  severity: blocks
  saw: 10.0.9.9
