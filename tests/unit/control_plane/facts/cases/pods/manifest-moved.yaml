hosts:
  m2:
    services:
      services:
        kube-scheduler:
          running: false
          age: null
          configured: false
          lookalikes: [/root/kube-scheduler.yaml]
problems:
- {id: manifest-missing, evidence: /root/kube-scheduler.yaml}
way: restart
