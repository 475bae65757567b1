plan: {strategy: new-directory}
hosts:
  m2:
    manifests: {etcd.yaml: {replace: {"  volumes:\n": "  volumes:\n  - {name: again, hostPath: {path: /var/lib/etcd}}\n"}}}
finds:
- {host: m2, severity: blocks, saw: /var/lib/etcd}
