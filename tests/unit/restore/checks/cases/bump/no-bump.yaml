plan:
  cluster:
    bump_revision: 0
    mark_compacted: false
finds:
- host: plan
  severity: warns
