# Gives each control plane pod that has no manifest the one from the first of the given directories that has it.
#
# Arguments: the text of the script that starts pods, the manifests directory, the run's directory, then directories in
# it.
#
# etcd gets a head start. An API server without etcd lets the kubelet's requests hang, which delays etcd by minutes.

set -eu
start=$1 live=$2 run=$3
shift 3
for name in etcd kube-apiserver kube-controller-manager kube-scheduler; do
  for directory; do
    [ -e "$run/$directory/$name.yaml" ] || continue
    sh -c "$start" runbook "$live" "$run/$directory" "${run##*/}" "" "" "$name"
    end=$(( $(cut -d. -f1 /proc/uptime) + 15 ))
    while [ "$name" = etcd ] && [ "$(cut -d. -f1 /proc/uptime)" -lt "$end" ]; do
      [ -z "$(crictl ps -a -q --label io.kubernetes.pod.namespace=kube-system --label io.kubernetes.container.name=etcd)" ] || break
      sleep 0.3
    done
    break
  done
done
