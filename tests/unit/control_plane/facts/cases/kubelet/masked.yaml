hosts:
  m2:
    kubelet:
      daemon: {state: inactive, age: null, load: masked}
problems:
- {id: service-unusable, evidence: masked}
way: investigate
