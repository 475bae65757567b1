hosts:
  m2:
    certificates:
      /apiserver.crt: |
        missing
finds:
- host: m2
  severity: warns
