plan:
  cluster:
    bump_revision: 1000
finds:
- host: plan
  severity: blocks
  saw: 51 + 1000 = 1051
  do: 'spec.cluster.bumpRevision: 1001000000'
