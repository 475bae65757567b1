hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          "    - etcd\n": "    - /bin/bash\n    - -c\n    - etcd\n"
finds:
- host: m2
  severity: blocks
