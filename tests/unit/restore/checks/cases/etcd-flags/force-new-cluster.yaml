hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          '    - --name=': "    - -force-new-cluster\n    - --name="
finds:
- host: m2
  severity: blocks
  saw: -force-new-cluster
