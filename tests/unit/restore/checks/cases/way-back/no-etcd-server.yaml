hosts:
  m2:
    answers:
      way_back.LOOK: |
        bytes 20480
        bytes 64000000
finds:
- host: m2
  severity: warns
