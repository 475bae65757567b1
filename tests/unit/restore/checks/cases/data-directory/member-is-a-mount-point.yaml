hosts:
  m2:
    answers:
      mounts.LOOK: |
        path /var/lib/etcd
        directory 1
        member 1
        member-mounted
finds:
- host: m2
  severity: blocks
