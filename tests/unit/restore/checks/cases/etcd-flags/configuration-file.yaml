hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          '    - --name=': "    - --config-file\n    - /etc/e.yml\n    - --name="
finds:
- host: m2
  severity: blocks
  saw: /etc/e.yml
