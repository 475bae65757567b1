hosts:
  m2:
    answers:
      clients.TRY: "denied /etc/kubernetes/pki/etcd/server.crt \naccepted /etc/kubernetes/pki/etcd/healthcheck-client.crt \n"
  m3:
    answers:
      clients.TRY: "denied /etc/kubernetes/pki/etcd/server.crt \ndenied /etc/kubernetes/pki/etcd/healthcheck-client.crt \n"
finds:
- host: m2
  severity: blocks
  do: 'etcdCert: /etc/kubernetes/pki/etcd/healthcheck-client.crt'
- host: m3
  severity: warns
  do: /CN=root
