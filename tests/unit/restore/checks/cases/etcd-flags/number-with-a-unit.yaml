hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          '    image: ': "    env: [{name: ETCD_MAX_REQUEST_BYTES, value: 10k}]\n    image: "
finds:
- host: m2
  severity: blocks
  saw: 10k
