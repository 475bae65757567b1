recorded: full-disk-while-etcd-serves.json
problems:
- {id: disk-full, severity: fault, evidence: 4 KiB}
follows: [api-not-ready]
way: investigate
