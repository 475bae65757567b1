hosts: {m2: {certificates: {not_links: [/var/lib/kubelet/pki/kubelet-client-current.pem]}}}
problems: [{id: kubelet-cannot-rotate, host: m2, severity: risk, evidence: kubelet-client-current.pem, remedy: ln -sf}]
way: nothing
