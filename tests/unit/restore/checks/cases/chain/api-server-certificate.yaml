hosts:
  m2:
    certificates:
      apiserver.crt:
        names: DNS:other
        by: x
finds:
- host: m2
  severity: warns
  saw: apiserver.crt
