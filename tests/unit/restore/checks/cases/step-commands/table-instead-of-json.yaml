hosts:
  m2:
    answers:
      etcdctl endpoint status -w json: |
        +-----+
        | m2 |
finds:
- host: m2
  severity: blocks
  saw: JSON
