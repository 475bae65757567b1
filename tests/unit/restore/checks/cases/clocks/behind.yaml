hosts:
  m2:
    answers:
      survey.MACHINE: {add: -3}
finds:
- host: m2
  severity: warns
  do: timedatectl
