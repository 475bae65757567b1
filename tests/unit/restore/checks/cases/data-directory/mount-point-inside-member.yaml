hosts:
  m2:
    answers:
      mounts.LOOK: |
        path /var/lib/etcd
        directory 1
        member 1
        inside /var/lib/etcd/member/wal
finds:
- host: m2
  severity: blocks
  saw: /var/lib/etcd/member/wal
