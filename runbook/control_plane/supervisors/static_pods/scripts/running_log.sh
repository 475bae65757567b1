# Prints the end of the log of a component's running container.

set -u
component=$1
lines=$2
id=$(crictl ps -q --label io.kubernetes.pod.namespace=kube-system --label "io.kubernetes.container.name=$component" |
  head -n 1)
[ -z "$id" ] || crictl logs --tail "$lines" "$id" 2>&1
