etcd:
  snapshot:
    store: {url: "s3://backups/prod", listed: "2026-04-09T12:00:00+00:00", newest: "2026-04-08T00:00:00+00:00"}
problems: []
way: nothing
