hosts:
  m2:
    certificates:
      /sa.key: |
        sum abc
finds:
- host: plan
  severity: blocks
  saw: sa.key
