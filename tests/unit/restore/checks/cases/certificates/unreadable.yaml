hosts:
  m2:
    answers:
      certificates.READ:
        code: 127
        err: 'sh: sed'
finds:
- host: m2
  severity: blocks
  saw: sed
  do: ls -laR /etc/kubernetes/pki
