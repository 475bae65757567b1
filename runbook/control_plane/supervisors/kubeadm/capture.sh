# Prints the manifests, the kubelet's settings and kubeadm's ConfigMaps, for a bundle.
#
# Arguments: the manifest directory, then kubectl with its flags or nothing. The ConfigMaps need kubectl. If they cannot
# be read, it prints why.
: from show.sh say show

manifests=$1
shift
text() {
  text_name=$1
  text_content=$2
  say text - "$(printf %s "$text_content" | base64 -w 0)" "$text_name"
}
config_map() {
  name=$1 key=$2
  shift 2
  exec 3>&1
  why=$(
    exec 2>&1
    value=$(timeout 20 "$@" get configmap "$name" -n kube-system --ignore-not-found -o "jsonpath={.data.$key}") || exit 1
    text "$name" "$value" >&3
  ) || { text failure "${why:-kubectl took too long}"; return 1; }
}
parts() {
  for file in "$manifests"/*; do show manifest 1048576 "$file"; done
  for file in /var/lib/kubelet/kubeadm-flags.env /etc/systemd/system/kubelet.service.d/*.conf /etc/default/kubelet \
    /etc/sysconfig/kubelet; do
    show flags 65536 "$file"
  done
  show instance 65536 /var/lib/kubelet/instance-config.yaml
  [ $# = 0 ] || { config_map kubelet-config kubelet "$@" && config_map kubeadm-config ClusterConfiguration "$@"; }
}
whole=$(parts "$@")
printf '%s\n' "$whole"
