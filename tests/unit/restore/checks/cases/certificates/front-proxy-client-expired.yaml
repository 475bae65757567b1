hosts:
  m2:
    certificates:
      front-proxy-client.crt: {names: "DNS:x", days: -1, started: 9}
finds:
- host: m2
  severity: warns
  saw: front-proxy-client.crt
  do: kubeadm certs renew front-proxy-client
