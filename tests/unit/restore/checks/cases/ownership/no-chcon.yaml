hosts:
  m2:
    answers:
      ownership.LOOK: |
        owner 0 0 700
        label system_u:object_r:container_file_t:s0
        no-chcon
finds:
- host: m2
  severity: blocks
