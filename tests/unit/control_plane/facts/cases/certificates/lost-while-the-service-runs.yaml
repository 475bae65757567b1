hosts:
  m2: {certificates: {files: {apiserver: {lost: [/etc/kubernetes/pki/apiserver.key]}}}}
  m3: {certificates: {files: {ca: {lost: [/etc/kubernetes/pki/ca.key]}}}}
problems: [{id: certificate-missing, host: m2, severity: risk, evidence: apiserver.key}]
way: nothing
