hosts:
  m2:
    certificates:
      /sa.pub: |
        -----BEGIN PUBLIC KEY-----
        other
finds:
- host: plan
  severity: blocks
  saw: sa.pub
