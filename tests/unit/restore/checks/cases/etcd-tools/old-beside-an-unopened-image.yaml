hosts:
  all:
    answers:
      etcdutl snapshot restore --help:
        sample: etcd-3.5.1-restore-help.txt
  m1:
    answers:
      tools.WHERE: |
        etcdctl unopened - -
        etcdutl unopened - -
  m2:
    answers:
      tools.WHERE:
        replace: {etcdutl host 3.5.24 /usr/bin/etcdutl: etcdutl unopened - -}
finds:
- host: m3
  severity: blocks
  saw: --bump-revision
