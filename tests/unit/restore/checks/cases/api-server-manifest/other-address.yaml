hosts:
  m2:
    manifests:
      kube-apiserver.yaml: {replace: {--secure-port=6443: --bind-address=10.0.1.11}}
finds:
- host: m2
  severity: blocks
  do: 'bindAddress: "10.0.1.11"'
