hosts:
  m2:
    answers:
      survey.MACHINE: {append: "swap /swapfile\n"}
      survey.KUBELET_SETTINGS: version Kubernetes v1.34.3
finds:
- host: m2
  severity: blocks
  saw: /swapfile
