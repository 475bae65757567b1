etcd:
  snapshot:
    store: {url: "s3://backups/prod", listed: "2026-04-09T12:00:00+00:00"}
problems:
- {id: backup-old, severity: risk}
way: nothing
