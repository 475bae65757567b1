hosts:
  m2:
    answers:
      locks.READ: |
        now 1000
        life 958.5
        lock garbage
finds:
- host: m2
  severity: held
  saw: garbage
