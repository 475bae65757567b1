hosts:
  m2:
    answers:
      tools.WHERE: |
        etcdctl image 3.5.24 /layer/usr/local/bin/etcdctl
finds:
- host: m2
  severity: blocks
  saw: etcdutl
  do: spec.tools.upload
