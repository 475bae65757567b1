hosts:
  m2:
    answers:
      locks.READ: |
        now 1000
        life 958.5
        lock {"run": "prod-20260401t000000z-ffff", "holder": "ada@desk", "since": "2026-04-01T00:00:00Z"}
finds:
- host: m2
  severity: held
  saw: [ada@desk, '2026-04-01T00:00:00Z', '1970-01-01T00:15:58Z']
  do: runbook status
