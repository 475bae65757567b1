# Prints the host's time, and the containers in kube-system.
#
# Read-only. Exits with 127 without crictl. A busy runtime may need more than crictl's two seconds, so a time-out is
# tried again. A crash keeps its exit code.

date +%s
IFS=. read -r began _ < /proc/uptime
command -v crictl > /dev/null || exit 127
crictl ps -a -o json --label io.kubernetes.pod.namespace=kube-system
code=$?
[ "$code" = 1 ] || exit "$code"
IFS=. read -r ended _ < /proc/uptime
[ "$((ended - began))" -ge 2 ] && grep -q -s -x -E 'containerd|crio|cri-dockerd' /proc/[0-9]*/comm || exit 1
timeout 10 crictl --timeout 8s ps -a -o json --label io.kubernetes.pod.namespace=kube-system
