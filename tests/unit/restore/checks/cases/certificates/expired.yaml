hosts:
  m2:
    certificates:
      /server.crt:
        names: IP Address:10.0.1.11
        days: -1
        started: 3
finds:
- host: m2
  severity: blocks
  saw: /etc/kubernetes/pki/etcd/server.crt
  do: kubeadm certs renew etcd-server
