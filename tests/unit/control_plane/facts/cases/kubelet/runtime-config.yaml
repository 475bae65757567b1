hosts:
  m2:
    services: {runtime_error: 'validate service connection: connection refused'}
    kubelet:
      runtime:
        state: activating
        age: null
        restarts: 7
        failure: exit code 1
        last_words: ['containerd: failed to load TOML: line 3']
problems:
- {id: runtime-config, evidence: line 3}
way: investigate
