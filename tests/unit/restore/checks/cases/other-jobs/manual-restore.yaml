hosts:
  m2:
    answers:
      jobs.LOOK: |
        restore 4711
finds:
- host: m2
  severity: blocks
  saw: PID 4711
  do: ps -fp 4711
