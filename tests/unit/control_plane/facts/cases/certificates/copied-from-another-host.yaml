hosts:
  m2: {member: {status: null}, api: {ready: false}, certificates: {files: {etcd-peer: {names: [m1, 10.0.1.10]}}}}
members: {m2: {answers: false, serves: false}}
problems: [{id: certificate-names, host: m2, severity: fault, evidence: 10.0.1.11}]
follows: [api-not-ready]
