hosts:
  m2:
    kubelet:
      daemon:
        state: activating
        age: null
        restarts: 7
        failure: exit code 1
        last_words: [an error of a later version]
problems:
- {id: kubelet-fails, evidence: later version}
way: investigate
