hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          '    - --name=': "    - --quota-backend-bytes=20480\n    - --name="
finds:
- host: m2
  severity: blocks
  saw: [24 KiB, (--quota-backend-bytes), 20 KiB]
