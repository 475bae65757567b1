hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          --client-cert-auth=true: --client-cert-allowed-hostname=etcd.internal
    answers:
      etcdctl endpoint status -w json:
        code: 1
        err: 'Error: context deadline exceeded'
      etcdctl member list -w json:
        code: 1
        err: 'Error: context deadline exceeded'
      clients.TRY: "silent /x \n"
finds:
- host: m2
  severity: blocks
  saw: --client-cert-allowed-hostname
