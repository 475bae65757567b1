hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          registry.k8s.io/etcd:3.5.24-0: registry.k8s.io/etcd@sha256:00
  all:
    answers:
      etcdctl endpoint status -w json:
        code: 1
        err: 'Error: context deadline exceeded'
      etcdctl member list -w json:
        code: 1
        err: 'Error: context deadline exceeded'
finds:
- host: m2
  severity: warns
also:
- bump
