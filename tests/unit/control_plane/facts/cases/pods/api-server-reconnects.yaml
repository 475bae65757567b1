recorded: full-disk-while-etcd-serves.json
hosts:
  m1: {disks: {disks: {data: {free: 300000000}}}}
problems:
- {id: logs-errors, evidence: 24 s ago}
way: investigate
