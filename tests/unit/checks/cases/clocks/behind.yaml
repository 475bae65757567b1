hosts:
  m2:
    answers:
      date +%s.%N: {add: -3}
finds:
- host: m2
  severity: warns
  do: timedatectl
