hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          --listen-peer-urls=https://10.0.1.11:2380: --listen-peer-urls=https://10.0.1.11:12380
finds:
- host: m2
  severity: blocks
  saw: [--listen-peer-urls, 'https://10.0.1.11:12380']
