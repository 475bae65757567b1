hosts:
  m2:
    kubelet: {daemon: {state: inactive, age: null}}
    services: {services: {etcd: {is_unit: true, origin: etcd.service, running: false, age: null, switched_off: true}}}
    member: {status: null}
members:
  m2: {answers: false, serves: false}
problems: [{id: service-stopped}, {id: pod-stopped, service: etcd}]
way: restart
