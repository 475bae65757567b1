hosts:
  m2:
    answers:
      kubectl get --raw /api/v1/namespaces?limit=1:
        code: 1
        err: 'Error from server (Forbidden): namespaces is forbidden'
finds:
- host: m2
  severity: blocks
  saw: Forbidden
