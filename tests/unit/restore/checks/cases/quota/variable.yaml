hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          '    - --name=': "    - --quota-backend-bytes=$(Q)\n    - --name="
finds:
- host: m2
  severity: warns
  saw: [--quota-backend-bytes, $(Q)]
