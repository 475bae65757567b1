control_planes: 1
hosts:
  m1:
    disks:
      former: {directory: /var/lib/etcd-old, size: 20000000, ago: 120}
members:
  m1: {data: empty-cluster, serves: false}
problems:
- {id: data-directory-changed, evidence: /var/lib/etcd-old}
way: investigate
