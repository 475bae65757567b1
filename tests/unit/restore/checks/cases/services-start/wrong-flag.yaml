hosts:
  m2:
    answers:
      observe.CONTAINERS:
        replace:
          'RUNNING", "metadata": {"name": "etcd"': >-
            EXITED", "metadata": {"name": "etcd"
      observe.LAST_EXIT: |
        {"status": {"exitCode": 1}}
        ----
        flag provided but not defined: -oops
finds:
- host: m2
  severity: blocks
  saw: -oops
