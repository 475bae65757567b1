plan: {strategy: new-directory}
hosts:
  m2:
    answers: {new_directory.CONTENT: fixed}
finds:
- {host: m2, severity: warns, saw: /var/lib/etcd}
