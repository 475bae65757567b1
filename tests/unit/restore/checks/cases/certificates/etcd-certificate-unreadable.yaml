hosts:
  m2:
    certificates:
      /server.crt: |
        Could not read
finds:
- host: m2
  severity: blocks
  saw: server.crt
