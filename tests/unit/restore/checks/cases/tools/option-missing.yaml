hosts:
  m2:
    answers:
      tools.OPTIONS: |
        sync -d
finds:
- host: m2
  severity: blocks
  saw: sync -d
  do: coreutils
