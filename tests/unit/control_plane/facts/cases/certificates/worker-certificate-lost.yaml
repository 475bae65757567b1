recorded: worker-certificate-lost.json
problems:
- {id: certificate-missing, evidence: kubelet-client-current.pem}
follows: [kubelet-credentials, workers-not-ready]
way: investigate
verdict: ["system:node:w1"]
