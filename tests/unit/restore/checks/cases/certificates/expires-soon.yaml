hosts:
  m2:
    certificates:
      /apiserver.crt:
        days: 9.5
finds:
- host: m2
  severity: warns
  saw: apiserver.crt
