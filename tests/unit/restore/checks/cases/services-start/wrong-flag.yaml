hosts:
  m2:
    answers:
      observe.CONTAINERS:
        replace:
          'RUNNING", "metadata": {"name": "etcd"': >-
            EXITED", "metadata": {"name": "etcd"
      observe.LAST_EXIT: |
        flag provided but not defined: -oops
finds:
- host: m2
  severity: blocks
  saw: -oops
