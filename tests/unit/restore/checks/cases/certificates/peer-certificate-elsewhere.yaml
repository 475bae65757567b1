hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          peer-cert-file=/etc/kubernetes/pki/etcd/peer.crt: peer-cert-file=/etc/kubernetes/pki/etcd/p2.crt
finds:
- host: m2
  severity: warns
  saw: p2.crt
