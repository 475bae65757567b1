hosts:
  m2:
    answers:
      etcdctl endpoint status -w json:
        sample: etcd-3.5.16-noquorum-endpoint-status.json
finds:
- host: plan
  severity: warns
also:
- etcd-version
- bump
