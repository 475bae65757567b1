hosts:
  m2:
    answers:
      id -u:
        code: 1
        err: 'sudo: a password is required'
finds:
- host: m2
  severity: blocks
  reference: sudo-refused
  do: NOPASSWD
