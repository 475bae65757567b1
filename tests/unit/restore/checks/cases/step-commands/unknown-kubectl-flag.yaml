hosts:
  m2:
    answers:
      kubectl get --raw /api/v1/nodes:
        code: 1
        err: 'error: unknown flag: --tls-server-name'
finds:
- host: m2
  severity: blocks
  saw: unknown flag
