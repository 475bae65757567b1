hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          '    - --name=': "    - --quota-backend-bytes=25000\n    - --name="
finds:
- host: m2
  severity: warns
  saw: 10 %
