plan: {strategy: new-directory}
hosts:
  m2:
    manifests: {etcd.yaml: {replace: {" path: /etc/kubernetes/pki/etcd": " path: /var"}}}
finds:
- {host: m2, severity: blocks, saw: /var}
also: [certificates, etcd-manifest]
