hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          "  labels:\n    component: etcd\n    tier: control-plane\n": ''
finds:
- host: m2
  severity: blocks
