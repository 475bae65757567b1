hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          --key-file=/etc/kubernetes/pki/etcd/server.key: --key-file=/x
finds:
- host: m2
  severity: blocks
