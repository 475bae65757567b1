hosts:
  all:
    answers:
      kubectl get --raw /api/v1/nodes?limit=20:
        code: 1
        err: |
          The connection to the server 127.0.0.1:8899 was refused - did you specify the right host or port?
finds:
- host: plan
  severity: blocks
  saw: refused
