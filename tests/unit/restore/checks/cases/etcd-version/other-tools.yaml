hosts:
  m2:
    answers:
      tools.WHERE:
        replace: {etcdutl host 3.5.24: etcdutl host 3.6.5}
finds:
- host: m2
  severity: blocks
  saw: [3.6.5, 3.5.24]
  do: '3.5'
