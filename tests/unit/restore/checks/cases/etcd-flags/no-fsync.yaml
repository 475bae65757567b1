hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          '    - --name=': "    - --unsafe-no-fsync\n    - --name="
finds:
- host: m2
  severity: warns
  saw: --unsafe-no-fsync
