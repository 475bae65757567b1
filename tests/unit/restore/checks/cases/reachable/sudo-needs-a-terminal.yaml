hosts:
  m2:
    answers:
      id -u: {code: 1, err: "sudo: sorry, you must have a tty to run sudo"}
finds:
- {host: m2, severity: blocks, reference: sudo-refused, do: "!requiretty"}
