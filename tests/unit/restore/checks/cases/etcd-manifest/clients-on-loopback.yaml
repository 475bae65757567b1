hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          '--listen-client-urls=https://127.0.0.1:2379,https://10.0.1.11:': '--listen-client-urls=https://[::1]:'
finds:
- host: m2
  severity: blocks
  saw: [--listen-client-urls, 'https://[::1]:2379', 10.0.1.11]
