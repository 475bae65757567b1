hosts:
  all:
    answers:
      kubectl get --raw /api/v1/nodes?limit=20:
        json:
          items/1/status/conditions/1/status: Unknown
          items/1/status/conditions/1/reason: NodeStatusUnknown
finds:
- host: plan
  severity: blocks
  saw: m2 (NodeStatusUnknown)
