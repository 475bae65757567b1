etcd: {roster: {1: {peer_urls: ["https://10.9.9.9:2380"]}}}
problems: [{id: peer-url-outdated, host: m2, severity: risk, evidence: 10.9.9.9}]
way: nothing
