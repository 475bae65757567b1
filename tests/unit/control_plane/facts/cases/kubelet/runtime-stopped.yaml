hosts:
  m2:
    services: {runtime_error: 'validate service connection: connection refused'}
    kubelet:
      runtime: {state: inactive, age: null}
      daemon:
        state: activating
        age: null
        restarts: 7
        failure: exit code 1
        last_words: [validate service connection]
problems:
- {id: service-stopped, evidence: containerd}
way: restart
