hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          --cert-file=/etc/kubernetes/pki/etcd/server.crt: --cert-file=/etc/kubernetes/pki/etcd/s.crt
finds:
- host: m2
  severity: blocks
  saw: [--cert-file, /etc/kubernetes/pki/etcd/s.crt]
also: [certificates]
