etcd:
  snapshot:
    store: {url: "s3://backups/prod", listed: "2026-04-09T12:00:00+00:00", newest: "2026-04-06T02:00:00+00:00"}
problems:
- {id: backup-old, severity: risk, evidence: 3 days}
way: nothing
