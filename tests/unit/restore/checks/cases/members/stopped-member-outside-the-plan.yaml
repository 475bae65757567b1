hosts:
  all:
    answers:
      etcdctl member list -w json:
        json:
          members/3:
            ID: 99
            name: m4
            peerURLs: [https://10.0.1.13:2380]
            clientURLs: [https://10.0.1.13:2379]
finds:
- host: plan
  severity: warns
  saw: [m4, 'https://10.0.1.13:2380']
