hosts:
  m2:
    disks:
      disks:
        data: {mount: /var/lib/etcd, number: 2, free: 100000000}
problems:
- {id: no-room-for-copy, evidence: 95 MiB, severity: risk}
way: nothing
