hosts:
  m2:
    services:
      services:
        kube-apiserver: {has_host_network: false}
    api: {ready: false, said: connection refused}
problems:
- {id: no-host-network}
way: investigate
