# Prints the end of the log of a component's running container.

set -u
id=$(crictl ps -q --label io.kubernetes.pod.namespace=kube-system --label "io.kubernetes.container.name=$1" | head -n 1)
[ -z "$id" ] || crictl logs --tail "$2" "$id" 2>&1
