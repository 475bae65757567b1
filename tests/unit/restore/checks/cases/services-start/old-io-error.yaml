hosts:
  m2:
    answers:
      observe.CONTAINERS:
        replace:
          'RUNNING", "metadata": {"name": "etcd"': >-
            EXITED", "metadata": {"name": "etcd"
      observe.LAST_EXIT: |
        panic: write /var/lib/etcd/member/wal: input/output error
finds:
- host: m2
  severity: warns
  saw: input/output error
