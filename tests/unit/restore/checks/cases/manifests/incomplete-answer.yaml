hosts:
  m2:
    answers:
      manifests.READ: file ZXRj%% x
finds:
- host: m2
  severity: blocks
  saw: '/etc/kubernetes/manifests: file ZXRj%% x'
also: [services-start]
