# Defines `store_of RUNTIME`, which sets `value` to the directory of a container runtime's images.
: from setting.sh setting
: for callers "${value-}"

store_of() {
  case $1 in
    crio)
      value=/var/lib/containers/storage
      setting graphroot /etc/containers/storage.conf
      setting root /etc/crio/crio.conf /etc/crio/crio.conf.d/* ;;
    cri-docker) value=/var/lib/docker; setting data-root /etc/docker/daemon.json ;;
    *) value=/var/lib/containerd; setting root /etc/containerd/config.toml ;;
  esac
}
