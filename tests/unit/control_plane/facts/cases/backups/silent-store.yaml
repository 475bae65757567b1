etcd:
  snapshot:
    store: {url: "s3://backups/prod", listed: "2026-04-09T12:00:00+00:00", trouble: no answer}
problems: []
not_checked: [backups]
way: nothing
