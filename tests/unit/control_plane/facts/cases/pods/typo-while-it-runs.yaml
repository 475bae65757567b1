hosts:
  m2:
    services:
      services:
        kube-apiserver: {invalid: it does not parse as YAML in line 15}
problems:
- {id: manifest-refused, evidence: line 15, severity: risk}
way: nothing
