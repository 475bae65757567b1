hosts:
  all:
    answers:
      kubectl get --raw /api/v1/nodes:
        json:
          items/0/metadata/annotations:
            cluster.x-k8s.io/cluster-name: prod; reboot
            cluster.x-k8s.io/cluster-namespace: $(id)
finds:
- host: plan
  severity: warns
  do: "'clusters.cluster.x-k8s.io/prod; reboot' '--namespace=$(id)'"
