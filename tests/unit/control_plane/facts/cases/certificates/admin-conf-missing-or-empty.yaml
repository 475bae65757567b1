hosts:
  m2: {certificates: {files: {admin: {lost: [/etc/kubernetes/admin.conf]}}}}
  m3: {certificates: {files: {admin: {unreadable: is empty}}}}
problems: [{id: kubeconfig-missing, host: m2, severity: fault}, {id: kubeconfig-invalid, host: m3, severity: fault}]
way: investigate
