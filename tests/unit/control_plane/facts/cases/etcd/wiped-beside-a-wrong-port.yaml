control_planes: 1
hosts:
  m1:
    api: {ready: false, wrong_port: true, etcd: [{what: "https://127.0.0.1:2399", error: "curl: (7) Failed to connect"}]}
    member: {status: null}
members: {m1: {answers: false, serves: false, data: missing}}
etcd: {survivor: ""}
problems: [{id: data-missing}, {id: etcd-port-wrong, evidence: no member uses that port}]
way: investigate
