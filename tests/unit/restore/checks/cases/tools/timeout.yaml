hosts:
  m2:
    answers:
      tools.MISSING:
        code: 124
        err: timeout
finds:
- host: m2
  severity: blocks
  saw: timeout
