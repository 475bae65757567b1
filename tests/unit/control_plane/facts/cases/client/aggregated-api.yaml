hosts:
  m1: {requests: {unavailable: [{what: v1beta1.metrics.k8s.io, error: MissingEndpoints}]}}
problems: [{id: api-service-unavailable, severity: risk}]
way: nothing
