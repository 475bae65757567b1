hosts:
  m2: {api: {ready: false, etcd: [{what: "https://127.0.0.1:2379", error: "curl: (28) Connection timed out"}]}}
problems: [{id: api-cannot-reach-etcd, host: m2, evidence: "127.0.0.1:2379"}]
follows: [api-not-ready]
way: investigate
