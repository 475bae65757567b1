hosts:
  m2:
    answers:
      etcdctl endpoint status -w json:
        code: 1
        err: 'Error: context deadline exceeded'
      etcdctl member list -w json:
        code: 1
        err: 'Error: context deadline exceeded'
      clients.TRY: |
        refused /etc/kubernetes/pki/etcd/server.crt SSL routines:ssl3_read_bytes:sslv3 alert bad certificate:../ssl
finds:
- host: m2
  severity: blocks
  saw: bad certificate
  do: openssl x509
