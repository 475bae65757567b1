hosts:
  m2:
    services:
      services:
        etcd:
          running: false
          exit: {code: 1, fatal: ["cannot access data directory: mkdir /var/lib/etcd: permission denied"]}
          access:
            user: etcd
            uid: 999
            gid: 995
            denials:
            - {purpose: data, needed: /var/lib/etcd, lack: exist, path: /var/lib/etcd}
problems:
- {id: permission-denied, host: m2, remedy: "install -d -m 700 -o 999 -g 995 /var/lib/etcd"}
way: investigate
verdict: [install -d -m 700]
