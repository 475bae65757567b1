# The kubelet's own lasts for ten days, and is not due yet.
hosts:
  m2: {certificates: {files: {apiserver: {not_after: 1801000000}}}}
  m3: {certificates: {files: {kubelet-client: {not_before: 1799600000, not_after: 1800464000}}}}
problems: [{id: certificate-expires-soon, host: m2, severity: risk, evidence: 11 days}]
way: nothing
