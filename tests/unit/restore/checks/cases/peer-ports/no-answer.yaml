hosts:
  m2:
    answers:
      neighbours.REACH: "0 10.0.1.10 2380 \n124 10.0.1.12 2380 \n"
finds:
- host: m2
  severity: blocks
  saw: [m3, '10.0.1.12:2380']
  do: nc -vz 10.0.1.12
