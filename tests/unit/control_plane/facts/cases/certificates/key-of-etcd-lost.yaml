hosts:
  m2: {member: {status: null}, certificates: {files: {etcd-peer: {lost: [/etc/kubernetes/pki/etcd/peer.key]}}}}
members: {m2: {answers: false, serves: false}}
problems: [{id: key-lost, host: m2}]
way: renew-certificates
