control_planes: 1
hosts:
  m1:
    api: {ready: false}
    member: {status: null}
    services:
      services:
        etcd:
          running: false
          age: null
          exit:
            code: 1
            ago: 8
            lasted: 1
            fatal: ["fatal: discovery failed: couldn't find local name \"m1\" in the initial cluster configuration"]
members: {m1: {answers: false, serves: false, data: missing}}
etcd: {survivor: ""}
problems: [{id: data-missing}]
follows: [flag-invalid]
way: snapshot
