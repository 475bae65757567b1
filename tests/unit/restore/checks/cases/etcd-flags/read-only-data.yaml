hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          "- mountPath: /var/lib/etcd\n": "- mountPath: /var/lib/etcd\n      readOnly: true\n"
finds:
- host: m2
  severity: blocks
  saw: readOnly
