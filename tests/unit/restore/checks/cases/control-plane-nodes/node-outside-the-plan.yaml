hosts:
  all:
    answers:
      kubectl get --raw /api/v1/nodes:
        json:
          items/2/metadata/name: m9
          items/2/status/addresses/0/address: 10.0.1.19
          items/2/status/addresses/1/address: m9
finds:
- host: plan
  severity: blocks
  saw: m9
  do: m9
