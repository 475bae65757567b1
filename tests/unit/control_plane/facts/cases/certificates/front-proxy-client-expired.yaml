hosts:
  m2: {certificates: {files: {front-proxy-client: {not_after: 1799000000}}}}
problems: [{id: certificate-expired, host: m2, evidence: front-proxy-client.crt}]
way: renew-certificates
