# Prints the host's name and addresses, the kubelet's version, and the running etcd containers.
: from must.sh must

echo "name $(uname -n)"
! command -v ip > /dev/null || must ip -o addr show | must sed -n 's/.* inet6* \([^ /]*\).*/address \1/p'
echo "kubelet $(timeout "$((5 * ${RUNBOOK_TIME_SCALE:-1}))" kubelet --version 2> /dev/null)"
if command -v crictl > /dev/null; then echo crictl; fi
crictl ps -q --label io.kubernetes.pod.namespace=kube-system --label io.kubernetes.container.name=etcd 2> /dev/null |
  sed 's/^/etcd /'
