hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          '    - --name=': "    - --max-request-bytes=10k\n    - --name="
finds:
- host: m2
  severity: blocks
  saw: 10k
