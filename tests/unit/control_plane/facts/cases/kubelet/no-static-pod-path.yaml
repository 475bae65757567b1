hosts:
  m2:
    kubelet: {static_pod_path: ''}
    services:
      services:
        kube-scheduler:
          running: false
          age: null
          exit: {code: 137, ago: 30, lasted: 9000}
problems:
- {id: static-pod-path, evidence: not set}
way: investigate
