# m3 has got its certificate since, and m1 asks for another kind.
hosts:
  all: {kubelet: {complaints: [{line: "Certificate request was not signed: timed out", ago: 600}]}}
  m1: {kubelet: {complaints: [{line: "kubernetes.io/kubelet-serving: certificate request was not signed"}]}}
  m3: {certificates: {files: {kubelet-client: {not_before: 1799999600}}}}
problems: [{id: kubelet-cannot-rotate, host: m2, severity: risk}]
way: nothing
