hosts:
  m2:
    kubelet: {drivers_differ: true}
    services:
      services:
        kube-scheduler:
          running: false
          age: null
          restarts: 6
          exit: {code: 137, ago: 30, lasted: 9000}
problems:
- {id: cgroup-driver, evidence: SystemdCgroup}
way: investigate
