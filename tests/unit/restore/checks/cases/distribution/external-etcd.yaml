hosts:
  m2:
    manifests:
      kube-apiserver.yaml: {replace: {"--etcd-servers=https://127.0.0.1": "--etcd-servers=https://10.0.0.7"}}
    answers:
      distribution.LOOK: |
        pod kube-apiserver
finds:
- host: m2
  severity: blocks
  saw: etcd.yaml
also: [api-server-manifest, peers]
