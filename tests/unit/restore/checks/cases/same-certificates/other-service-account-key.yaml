hosts:
  m2:
    certificates:
      /sa.pub: {by: other}
finds:
- host: plan
  severity: blocks
  saw: sa.pub
