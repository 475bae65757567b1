hosts:
  m2:
    services:
      services:
        etcd: {log: ["warn: request cluster ID mismatch", "warn: failed to publish: etcdserver: request timed out"]}
members:
  m2: {serves: false}
problems: [{id: no-leader}]
verdict: [cluster ID mismatch]
