hosts:
  m2:
    answers:
      tools.MISSING: |
        crictl
finds:
- host: m2
  severity: blocks
  saw: crictl
