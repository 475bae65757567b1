hosts:
  m2:
    answers:
      neighbours.REACH: "0 10.0.1.10 2380 \n1 10.0.1.12 2380 bash: line 1: /dev/tcp/10.0.1.12/2380: Network is unreachable\n"
finds:
- host: m2
  severity: blocks
  saw: (Network is unreachable)
