hosts:
  m2:
    answers:
      jobs.LOOK: |
        save 1
        save 2
finds:
- host: m2
  severity: warns
  saw: PID 1, 2
  do: 1,2
