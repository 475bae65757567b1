hosts:
  all:
    answers:
      kubectl get --raw /api/v1/nodes:
        code: 1
        err: 'Error from server (Forbidden): no'
finds:
- host: plan
  severity: warns
  saw: 'm1: Error from server (Forbidden): no'
