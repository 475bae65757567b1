plan: {nodes: {host: 10.0.1.100}}
hosts:
  m2:
    answers:
      survey.MACHINE: {append: "keepalived 10.0.1.100\n"}
finds:
- host: m2
  severity: warns
  saw: [10.0.1.100, keepalived]
