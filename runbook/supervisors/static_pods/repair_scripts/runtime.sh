# Starts the container runtime if it does not answer, also when asked again. The kubelet is stopped first: it would start
# an etcd at once, with settings or data that this run is about to change.

answers() {
  for _ in "$@"; do
    crictl ps -q > /dev/null 2>&1 && exit 0
    sleep 1
  done
}
command -v crictl > /dev/null || { echo "the program crictl is missing: install it on this host" >&2; exit 1; }
answers 1 2 3
# Docker brings a containerd along, which runs while Docker and cri-dockerd are stopped.
if systemctl show -p UnitFileState cri-docker.socket cri-docker.service | grep -qx UnitFileState=enabled; then
  if ! systemctl is-active --quiet docker || ! systemctl is-active --quiet cri-docker; then
    systemctl stop kubelet
    systemctl start docker cri-docker
    answers 1 2 3 4 5 6 7 8 9 10
  fi
fi
if ! systemctl is-active --quiet containerd crio; then
  systemctl stop kubelet
  systemctl start containerd 2> /dev/null || systemctl start crio 2> /dev/null
  answers 1 2 3 4 5 6 7 8 9 10
fi
echo "the container runtime does not answer" >&2
exit 1
