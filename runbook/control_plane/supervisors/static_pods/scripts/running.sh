# Prints the containers in kube-system, and the host's uptime in seconds.

set -u
crictl ps -a -o json --label io.kubernetes.pod.namespace=kube-system || exit 3
echo ----
cut -d. -f1 /proc/uptime
