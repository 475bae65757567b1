hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          --advertise-client-urls=https://10.0.1.11:2379: --advertise-client-urls=https://x:2379
finds:
- host: m2
  severity: blocks
  saw: --advertise-client-urls
