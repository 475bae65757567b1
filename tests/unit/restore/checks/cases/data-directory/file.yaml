hosts:
  m2:
    answers:
      mounts.LOOK: |
        path /var/lib/etcd
        other
finds:
- host: m2
  severity: blocks
  saw: /var/lib/etcd
