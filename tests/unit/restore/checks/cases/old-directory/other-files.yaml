plan: {strategy: new-directory}
hosts:
  m2:
    answers: {new_directory.CONTENT: entry /var/lib/etcd/backup.db}
finds:
- {host: m2, severity: blocks, saw: backup.db}
