plan: {strategy: new-directory}
hosts:
  m2:
    answers: {new_directory.CONTENT: mount /var/lib/etcd/nfs}
finds:
- {host: m2, severity: blocks, saw: nfs}
