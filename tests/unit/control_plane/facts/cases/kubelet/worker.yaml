hosts:
  w9:
    kubelet:
      daemon:
        unit: kubelet
        state: activating
        age: null
        restarts: 7
        failure: exit code 1
        last_words: ['failed to parse kubelet flag: unknown flag: --network-plugin']
problems:
- {id: kubelet-flag, evidence: --network-plugin, severity: risk}
way: nothing
