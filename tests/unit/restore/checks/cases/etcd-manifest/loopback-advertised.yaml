hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          --advertise-client-urls=: --advertise-client-urls=https://[::1]:2379,
finds:
- host: m2
  severity: blocks
  saw: [--advertise-client-urls, 'https://[::1]:2379']
