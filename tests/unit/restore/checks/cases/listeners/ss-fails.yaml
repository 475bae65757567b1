hosts:
  m2:
    answers:
      listeners.LOOK:
        code: 3
        err: ss failed
finds:
- host: m2
  severity: blocks
