recorded: only-etcd-yaml-deleted.json
problems:
- {id: manifest-missing, evidence: etcd.yaml}
follows: [no-plan, no-quorum]
not_checked: [data]
way: investigate
