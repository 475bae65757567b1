hosts:
  all:
    answers:
      kubectl get --raw /api/v1/nodes?limit=20:
        json:
          items/3/metadata/name: w1; reboot
          items/3/metadata/labels: {node-role.kubernetes.io/control-plane: ''}
          items/3/status/conditions/1/status: Unknown
          items/3/status/conditions/1/reason: NodeStatusUnknown
finds:
- host: plan
  severity: warns
  saw: w1; reboot
  do: kubectl delete node 'w1; reboot'
