# Restarts a running kubelet if a component whose manifest was edited does not run.
#
# A kubelet that has reached no API server since its start deletes no pod (``sourcesReady``). The edited pod then waits
# for the failing one of the same name, which a new kubelet does not know.

set -eu
component=$1
running=$(crictl ps -q --label io.kubernetes.pod.namespace=kube-system \
  --label "io.kubernetes.container.name=$component")
if [ -z "$running" ]; then systemctl try-restart kubelet; fi
