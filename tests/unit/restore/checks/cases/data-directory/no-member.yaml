hosts:
  m2:
    answers:
      mounts.LOOK: |
        path /var/lib/etcd
        directory 1
finds:
- host: m2
  severity: warns
  saw: /var/lib/etcd
