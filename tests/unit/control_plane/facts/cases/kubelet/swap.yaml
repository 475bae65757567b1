hosts:
  m2:
    kubelet:
      daemon:
        state: activating
        age: null
        restarts: 7
        failure: exit code 1
        last_words: [running with swap on is not supported]
    machine:
      swap_on: [/swapfile]
problems:
- {id: swap-on, evidence: 7 restarts}
way: investigate
