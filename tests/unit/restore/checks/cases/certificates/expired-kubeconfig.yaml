hosts:
  m2:
    certificates:
      /admin.conf:
        days: -1
        started: 3
finds:
- host: m2
  severity: blocks
  saw: admin.conf
  do: admin.conf
