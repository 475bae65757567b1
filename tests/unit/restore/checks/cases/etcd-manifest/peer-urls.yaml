hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          advertise-peer-urls=https://10.0.1.11:2380: advertise-peer-urls=https://10.0.1.99:2380
finds:
- host: m2
  severity: blocks
  saw: ['10.0.1.99:2380', etcd.yaml]
