hosts:
  m2:
    services:
      services:
        kube-scheduler:
          running: false
          age: null
          exit: {code: 137, ago: 30, lasted: 9000}
          changed_ago: 5
    kubelet:
      complaints:
      - {line: Could not process manifest file, service: kube-scheduler, ago: 12}
problems:
- {id: pod-stopped}
way: restart
