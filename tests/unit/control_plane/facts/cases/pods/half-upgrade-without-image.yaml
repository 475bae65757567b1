control_planes: 1
hosts:
  m1:
    services:
      services:
        kube-apiserver: {running: false, age: null, version: 1.31.0, image: 'kube-apiserver:v1.31.0', has_image: false,
          has_container: false}
    api: {ready: false, said: connection refused}
problems:
- {id: image-missing, evidence: upgrade}
- {id: upgrade-unfinished, evidence: 1.31.0, severity: risk}
way: investigate
