hosts:
  all: {kubelet: {complaints: [{line: can only access node lease with the same name as the requesting node}]}}
  m1:
    certificates: {files: {kubelet.conf: {subject: "system:node:master"}, kubelet-client: null}}
    nodes: {nodes: {m1: {ready: Unknown, lease: stale}}}
  m2: {machine: {hostname: other}}
  m3: {kubelet: {has_own_name: true}}
problems:
- {id: kubelet-certificate-name, host: m1, evidence: "system:node:master", remedy: "--client-name system:node:m1"}
- {id: hostname-changed, host: m2, remedy: hostnamectl}
- {id: hostname-changed, host: m3, remedy: --hostname-override}
follows: [node-not-ready]
way: investigate
