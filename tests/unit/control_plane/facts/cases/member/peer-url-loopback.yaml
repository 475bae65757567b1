control_planes: 1
etcd: {roster: {0: {peer_urls: ["http://localhost:2380"]}}}
problems: [{id: peer-url-loopback, host: m1, severity: risk, evidence: "localhost:2380", remedy: "--peer-urls=https://10.0.1.10:2380"}]
way: nothing
