hosts:
  m2:
    answers:
      disks.LOOK: read-only /var/lib/etcd
finds:
- host: m2
  severity: blocks
  saw: /var/lib/etcd
