hosts:
  all:
    answers:
      kubectl get --raw /api/v1/nodes?limit=20: '{"kind": "NodeList", "apiVersion": "v1", "metadata": {"resourceVersion": "1000000412"},
        "items": []}'
finds:
- host: plan
  severity: blocks
