hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          "path: /var/lib/etcd\n": |
            path: /var/lib/etcd-restored
finds:
- host: m2
  severity: blocks
  saw: [--data-dir, /var/lib/etcd-restored, etcd.yaml]
