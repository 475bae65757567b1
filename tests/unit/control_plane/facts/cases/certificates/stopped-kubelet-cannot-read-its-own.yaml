recorded: stopped-kubelet-cannot-read-its-own.json
problems:
- {id: certificate-unreadable, host: m1}
- {id: certificate-unreadable, host: m2}
- {id: service-stopped, host: m1}
- {id: service-stopped, host: m2}
way: investigate
