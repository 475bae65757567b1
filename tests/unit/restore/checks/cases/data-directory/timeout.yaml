hosts:
  m2:
    answers:
      mounts.LOOK:
        code: 124
        err: timeout
finds:
- host: m2
  severity: blocks
  saw: /var/lib/etcd
