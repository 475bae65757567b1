hosts:
  m2:
    answers:
      listeners.LOOK:
        append: |
          listen LISTEN 0 4096 127.0.0.1:2379 0.0.0.0:* users:(("etcd",pid=900,fd=7))
          process 900 ,900 0::/system.slice/etcd.service
finds:
- host: m2
  severity: blocks
  saw: ['127.0.0.1:2379', '900', etcd.service]
  do: systemctl disable --now etcd.service
