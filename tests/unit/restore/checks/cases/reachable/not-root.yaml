hosts:
  m2:
    answers:
      id -u: |
        1000
finds:
- host: m2
  severity: blocks
  reference: sudo-refused
  saw: '1000'
  do: NOPASSWD
