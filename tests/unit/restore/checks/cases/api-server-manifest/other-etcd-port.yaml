hosts:
  m2:
    manifests:
      kube-apiserver.yaml:
        replace:
          servers=https://127.0.0.1:2379: servers=https://127.0.0.1:4001
finds:
- host: m2
  severity: blocks
