hosts:
  m2:
    answers:
      mounts.LOOK: |
        path /var/lib/etcd
finds:
- host: m2
  severity: warns
