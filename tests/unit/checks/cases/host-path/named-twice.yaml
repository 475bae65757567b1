plan: {strategy: new-directory}
hosts:
  m2:
    manifests: {etcd.yaml: {replace: {"kind: Pod": "kind: Pod # path: /var/lib/etcd"}}}
finds:
- {host: m2, severity: blocks, saw: /var/lib/etcd}
