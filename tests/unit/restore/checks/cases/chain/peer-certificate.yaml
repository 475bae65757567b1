hosts:
  m2:
    certificates:
      peer.crt:
        names: DNS:localhost, DNS:m2, IP Address:10.0.1.11, IP Address:127.0.0.1
        by: x
finds:
- host: m2
  severity: warns
  saw: [peer.crt, /etc/kubernetes/pki/etcd/ca.crt]
