# m3's etcd has given its status, and has stopped before triage looked at the host's services.
hosts:
  m3: {services: {services: {etcd: {running: false}}}}
not_checked: [etcd-state]
problems: [{id: pod-stopped, host: m3}]
