hosts:
  m2:
    answers:
      etcdutl version: |
        etcdutl version: 3.6.5
        API version: 3.6
finds:
- host: m2
  severity: blocks
  saw: [3.6.5, 3.5.24]
  do: '3.5'
