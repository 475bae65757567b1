hosts:
  m2:
    services:
      services:
        kube-apiserver:
          differences: [lacks --v=2]
          changed_ago: 10
problems: []
way: nothing
