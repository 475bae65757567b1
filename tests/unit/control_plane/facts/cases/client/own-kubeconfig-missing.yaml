hosts:
  all: {certificates: {files: {personal: {lost: [~root/.kube/config]}}}}
problems: []
not_checked: [own-kubeconfig]
way: nothing
