hosts:
  m2:
    answers:
      locks.READ:
        code: 1
        err: permission denied
finds:
- host: m2
  severity: blocks
  saw: permission denied
