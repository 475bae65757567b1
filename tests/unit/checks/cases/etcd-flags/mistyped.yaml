hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          '    - --name=': "    - --snapshot-cuont=10\n    - --name="
finds:
- host: m2
  severity: warns
  saw: snapshot-cuont
