hosts:
  m2:
    answers:
      etcdutl snapshot restore --help:
        sample: etcd-3.5.1-restore-help.txt
finds:
- host: m2
  severity: blocks
  saw: --bump-revision, --mark-compacted
  do: spec.tools.upload
