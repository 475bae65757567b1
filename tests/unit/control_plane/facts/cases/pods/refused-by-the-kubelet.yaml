hosts:
  m2:
    services:
      services:
        kube-scheduler:
          running: false
          age: null
          exit: {code: 137, ago: 30, lasted: 9000}
    kubelet:
      complaints:
      - {line: '"Could not process manifest file" err="static pods may not reference secrets"', service: kube-scheduler,
        ago: 3}
problems:
- {id: manifest-refused, evidence: secrets}
way: investigate
