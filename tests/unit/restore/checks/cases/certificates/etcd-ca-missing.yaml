hosts:
  m2:
    certificates:
      etcd/ca.crt: |
        missing
finds:
- host: m2
  severity: blocks
