hosts:
  m2:
    manifests:
      kube-apiserver.yaml:
        replace:
          servers=https://127.0.0.1:2379: servers=https://127.0.0.1:2379,https://10.0.1.10:2379
finds:
- host: m2
  severity: warns
