hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          "  securityContext:\n": "  securityContext:\n    runAsUser: 2379\n"
finds:
- host: m2
  severity: warns
  saw: '2379'
  do: 2379:2379
