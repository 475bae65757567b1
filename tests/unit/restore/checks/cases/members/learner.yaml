hosts:
  all:
    answers:
      etcdctl member list -w json:
        json: {members/2/isLearner: true}
finds:
- host: plan
  severity: warns
