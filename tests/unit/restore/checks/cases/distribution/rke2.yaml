hosts:
  m2:
    answers:
      distribution.LOOK: |
        sign /etc/rancher/rke2
finds:
- host: m2
  severity: blocks
  saw: RKE2
  do: rke2 server
