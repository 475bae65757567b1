hosts:
  m1:
    requests:
      fail_closed: [{name: check.example.com, configuration: validatingwebhookconfiguration/check, lacks_pods: true}]
      attempts:
        Pod: {error: 'Error from server (InternalError): failed calling webhook "check.example.com": no endpoints'}
problems: [{id: webhook-fails, evidence: check.example.com}]
way: investigate
