hosts:
  m2:
    manifests:
      kube-apiserver.yaml:
        replace:
          servers=https://127.0.0.1:2379: servers=https://127.0.0.1:2379,$(EXTRA)
finds:
- host: m2
  severity: blocks
  saw: https://127.0.0.1:2379,$(EXTRA)
also:
- peers
