hosts:
  all: {api: {ready: false}, member: {status: null}, routes: null, requests: null, nodes: null}
  m2: {certificates: {files: {front-proxy-ca: {public_keys: [other]}}}}
  m1: {certificates: {files: {apiserver-kubelet-client: {signed: false}}}}
members:
  all: {answers: false, serves: false}
  m2: {data: missing}
  m3: {data: missing}
problems: [{id: data-missing}, {id: other-ca, severity: risk}, {id: certificate-issuer, severity: risk}]
way: survivor
