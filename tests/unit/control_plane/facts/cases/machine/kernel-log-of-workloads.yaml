hosts:
  m2:
    machine:
      kernel_log: ['Memory cgroup out of memory: Killed process 7 (java)']
problems: []
way: nothing
