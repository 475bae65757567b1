hosts:
  m2:
    manifests:
      kube-apiserver.yaml:
        replace:
          --secure-port=6443: --secure-port=443
finds:
- host: m2
  severity: blocks
  saw: '443'
