hosts:
  m2:
    answers:
      manifests.READ:
        code: 3
        err: 'cd: can''t cd'
finds:
- host: m2
  severity: blocks
  saw: '/etc/kubernetes/manifests: cd: can''t cd'
  do: spec.paths.manifests
also: [services-start]
