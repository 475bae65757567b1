plan: {nodes: {host: 10.0.1.100}}
hosts:
  m2:
    answers:
      survey.MACHINE: {append: "kube-vip 10.0.1.100\n"}
finds:
- host: m2
  severity: blocks
  saw: [10.0.1.100, kube-vip]
