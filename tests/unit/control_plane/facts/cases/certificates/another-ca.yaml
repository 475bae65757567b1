hosts:
  m1: {certificates: {files: {etcd-peer-ca: {public_keys: [old]}}}}
  m2: {member: {status: null}, certificates: {files: {etcd-peer-ca: {public_keys: [new]}}}}
  m3: {certificates: {files: {etcd-peer-ca: {public_keys: [next, old]}}}}
members: {m2: {answers: false, serves: false}}
problems: [{id: other-ca, host: m2, severity: fault}]
