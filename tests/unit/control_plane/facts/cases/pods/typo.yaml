control_planes: 1
hosts:
  m1:
    services:
      services:
        kube-apiserver:
          running: false
          age: null
          invalid: it does not parse as YAML in line 15
          exit: {code: 137, ago: 30, lasted: 9000}
    api: {ready: false, said: connection refused}
problems:
- {id: manifest-refused, evidence: line 15}
way: investigate
