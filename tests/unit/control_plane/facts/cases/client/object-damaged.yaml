hosts:
  m1:
    damaged_keys: [/registry/deployments/shop/cart]
  m2:
    logged:
    - service: kube-apiserver
      line: "cacher (deployments.apps): unexpected ListAndWatch error: failed to list: proto: illegal wireType 6"
      goes_on: true
problems: [{id: object-damaged, host: "", severity: fault}]
way: investigate
verdict: [/registry/deployments/shop/cart]
