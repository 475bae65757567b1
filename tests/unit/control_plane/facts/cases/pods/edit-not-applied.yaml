hosts:
  m2:
    services:
      services:
        kube-apiserver:
          differences: [lacks --v=2]
problems:
- {id: manifest-not-applied, evidence: --v=2, severity: risk}
way: nothing
