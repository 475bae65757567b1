hosts:
  m1: {requests: {fail_closed: [{name: a.b.c, configuration: x/y, service: nginx/admission, lacks_pods: true}]}}
problems: [{id: webhook-without-pods, severity: risk, evidence: nginx/admission}]
way: nothing
