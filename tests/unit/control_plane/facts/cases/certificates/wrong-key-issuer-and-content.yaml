hosts:
  all: {api: {ready: false}}
  m1: {certificates: {files: {apiserver: {own_key: other, key_fits: false}}}}
  m2: {certificates: {files: {apiserver-etcd-client: {signed: false}}}}
  m3: {certificates: {files: {front-proxy-client: {unreadable: has no readable certificate}}}}
problems: [{id: key-mismatch, host: m1}, {id: certificate-issuer, host: m2}, {id: certificate-unreadable, host: m3}]
