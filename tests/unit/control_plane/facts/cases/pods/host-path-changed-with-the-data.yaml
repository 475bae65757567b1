hosts:
  m2:
    disks:
      former: {directory: /var/lib/etcd-old, size: 20000000, ago: 120}
problems: []
way: nothing
