hosts:
  m2:
    answers:
      mounts.LOOK: |
        path /var/lib/etcd
        directory 1
        member 2
finds:
- host: m2
  severity: blocks
  saw: /var/lib/etcd/member
