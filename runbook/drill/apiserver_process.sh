# Prints the process ID of the running API server.
: from must.sh must

set -eu
for id in $(must crictl ps -q --label io.kubernetes.pod.namespace=kube-system \
  --label io.kubernetes.container.name=kube-apiserver); do
  crictl inspect -o go-template --template '{{.info.pid}}' "$id"
  exit
done
echo "no API server is running" >&2
exit 1
