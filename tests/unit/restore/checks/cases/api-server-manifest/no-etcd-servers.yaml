hosts:
  m2:
    manifests:
      kube-apiserver.yaml:
        replace:
          --etcd-servers=https://127.0.0.1:2379: --v=2
finds:
- host: m2
  severity: blocks
  saw: --etcd-servers
