etcd:
  snapshot:
    store:
      url: s3://backups/prod
      listed: "2026-04-09T12:00:00+00:00"
      newest: "2026-04-08T02:00:00+00:00"
      failed: etcd-2026-04-09.db (the file is empty)
problems:
- {id: backup-failed, severity: risk, evidence: etcd-2026-04-09.db}
way: nothing
