# The workers' connections are older than the certificate.
hosts:
  all: {routes: {direct: {admin: {error: "x509: certificate is valid for 10.96.0.1, not 10.0.1.2"}}}}
problems: [{id: endpoint-certificate, severity: fault}]
way: investigate
