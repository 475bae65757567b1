hosts:
  m2:
    answers:
      distribution.LOOK: |
        service etcd
finds:
- host: m2
  severity: blocks
