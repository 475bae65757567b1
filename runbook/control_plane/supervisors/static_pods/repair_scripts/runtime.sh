# Starts the kubelet's container runtime if it does not answer after three tries.
#
# The kubelet is stopped first: it would start an etcd at once, with settings or data that this run is about to change.

answers() {
  for _ in "$@"; do
    crictl ps -q > /dev/null 2>&1 && exit 0
    sleep 1
  done
}
command -v crictl > /dev/null || { echo "the program crictl is missing: install it on this host" >&2; exit 1; }
answers 1 2 3
# A host that was reset has no settings for its kubelet. Docker brings a containerd along, so that comes last.
is_enabled() { systemctl show -p UnitFileState "$@" | grep -qx UnitFileState=enabled; }
if [ -n "${KUBELET_RUNTIME-}" ]; then set -- "$KUBELET_RUNTIME"
elif is_enabled cri-docker.socket cri-docker.service cri-dockerd.socket cri-dockerd.service; then set -- cri-docker
elif is_enabled crio.service; then set -- crio
else set -- containerd
fi
# The packages call Docker's shim cri-docker, and Kubespray calls it cri-dockerd.
is_loaded() { systemctl show -p LoadState "$1" | grep -qx LoadState=loaded; }
runtime=$1
if [ "$runtime" = cri-docker ]; then
  set -- docker cri-docker
  if is_loaded cri-dockerd.service && ! is_enabled cri-docker.socket cri-docker.service; then set -- docker cri-dockerd; fi
fi
for unit; do
  ! systemctl is-active --quiet "$unit" || continue
  systemctl stop kubelet
  systemctl start "$@"
  answers 1 2 3 4 5 6 7 8 9 10
  break
done
echo "the container runtime does not answer" >&2
exit 1
