hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          --initial-cluster=: --initial-cluster=m4=https://10.0.1.13:2380,
finds:
- host: plan
  severity: warns
  saw: [m4, 'https://10.0.1.13:2380', etcd.yaml, m2]
