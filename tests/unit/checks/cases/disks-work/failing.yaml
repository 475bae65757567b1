hosts:
  m2:
    answers:
      disks.LOOK: failing /var/lib/etcd
finds:
- host: m2
  severity: blocks
  saw: /var/lib/etcd
