plan:
  cluster:
    bump_revision: 4660
finds:
- host: plan
  severity: blocks
  saw: 51 + 4660 = 4711
