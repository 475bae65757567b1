hosts:
  m2:
    answers:
      jobs.LOOK:
        code: 124
        err: timeout
finds:
- host: m2
  severity: blocks
  saw: timeout
  do: spec.timeouts.command
