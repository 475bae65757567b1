hosts:
  m2:
    answers:
      crictl ps -a -o json: |
        CONTAINER  IMAGE
finds:
- host: m2
  severity: blocks
