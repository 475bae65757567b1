hosts:
  m2:
    services:
      services:
        etcd:
          access:
            user: etcd
            uid: 999
            gid: 995
            denials:
            - {purpose: data, needed: /var/lib/etcd, lack: write, path: /var/lib/etcd, mode: "700"}
problems:
- {id: permission-denied, host: m2, severity: risk, remedy: "chown -R 999:995 /var/lib/etcd"}
way: nothing
