hosts:
  m2:
    services:
      services:
        kube-scheduler: {uncontained: 4711, has_container: false, has_image: false}
problems:
- {id: process-without-container, host: m2, evidence: "4711"}
way: investigate
