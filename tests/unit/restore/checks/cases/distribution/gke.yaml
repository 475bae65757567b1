hosts:
  m2:
    answers:
      distribution.LOOK: |
        sign /etc/srv/kubernetes
finds:
- host: m2
  severity: blocks
  saw: GKE
