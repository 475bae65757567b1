hosts:
  m2:
    answers:
      distribution.LOOK: |
        sign /etc/eks
finds:
- host: m2
  severity: blocks
  saw: EKS
