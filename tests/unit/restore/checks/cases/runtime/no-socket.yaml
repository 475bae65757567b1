hosts:
  m2:
    answers:
      crictl ps -a -o json:
        code: 1
        err: 'connect: no such file'
finds:
- host: m2
  severity: blocks
  saw: no such file
  do: crictl.yaml
