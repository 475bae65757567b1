hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          '    - --name=': "    - --quota-backend-bytes=0x5000\n    - --name="
finds:
- host: m2
  severity: blocks
  saw: 20 KiB
