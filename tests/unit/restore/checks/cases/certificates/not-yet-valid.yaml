hosts:
  m2:
    certificates:
      /apiserver.crt:
        days: 10
        started: -5
finds:
- host: m2
  severity: blocks
  saw: apiserver.crt
