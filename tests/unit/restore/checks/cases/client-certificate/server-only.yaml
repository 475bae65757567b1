hosts:
  m2:
    certificates:
      /server.crt:
        names: DNS:localhost, DNS:m2, IP Address:10.0.1.11, IP Address:127.0.0.1
        usage: server
    answers:
      etcdctl endpoint status -w json:
        code: 1
        err: 'Error: context deadline exceeded'
      etcdctl member list -w json:
        code: 1
        err: 'Error: context deadline exceeded'
      clients.TRY: "refused /etc/kubernetes/pki/etcd/server.crt SSL routines:ssl3_read_bytes:sslv3 alert bad certificate:../ssl\n\
        accepted /etc/kubernetes/pki/etcd/healthcheck-client.crt \n"
finds:
- host: m2
  severity: blocks
  saw: clientAuth
  do: 'etcdCert: /etc/kubernetes/pki/etcd/healthcheck-client.crt'
