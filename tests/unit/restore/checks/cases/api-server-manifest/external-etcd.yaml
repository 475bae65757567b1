hosts:
  m2:
    manifests:
      kube-apiserver.yaml:
        replace:
          servers=https://127.0.0.1:2379: servers=https://10.9.9.9:2379
finds:
- host: m2
  severity: blocks
also:
- peers
