hosts:
  m2:
    answers:
      distribution.LOOK: |
        sign /opt/azure/containers
finds:
- host: m2
  severity: blocks
  saw: AKS
