hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          --listen-peer-urls=https://10.0.1.11: --listen-peer-urls=https://127.0.0.1
finds:
- host: m2
  severity: blocks
  saw: [--listen-peer-urls, 'https://127.0.0.1:2380', 10.0.1.11]
