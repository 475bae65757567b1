# Prints the settings that are not in the manifests: etcd's configuration file, and variables that the kubelet fills in.
#
# Arguments: etcd's configuration file or "", then pairs of a container and a variable that only the kubelet can fill in.
# Continues the output of read_manifests.sh with what can be read: `config` with the file's name and content, and
# `variable` with the container and NAME=VALUE as its newest instance got them; all in base64.
: from must.sh must

config=$1
encoded() { printf '%s' "$1" | must base64 -w 0; }
if [ -f "$config" ] && [ -r "$config" ]; then
  printf 'config %s %s\n' "$(encoded "$config")" "$(must head -c 1048576 -- "$config" | must base64 -w 0)"
fi
shift
# Only of a static pod, whose UID has no dashes.
described() {
  described_name=$1
  if command -v crictl > /dev/null; then
    for id in $(crictl ps -a -q --label io.kubernetes.pod.namespace=kube-system \
      --label "io.kubernetes.container.name=$described_name"); do
      said=$(crictl inspect -o json "$id")
      printf '%s\n' "$said" | grep -Eq '^ *"io.kubernetes.pod.uid": *"[0-9a-f]+-' || { printf '%s\n' "$said"; break; }
    done
  else
    filter='labels."io.kubernetes.pod.namespace"==kube-system,labels."io.kubernetes.container.name"=='$described_name
    for id in $(ctr --connect-timeout 3s -n k8s.io containers list -q "$filter"',labels."io.kubernetes.pod.uid"~="^[0-9a-f]{32}$"' | head -n 1); do
      ctr -n k8s.io containers info "$id"
    done
  fi
}
last=
while [ $# -gt 1 ]; do
  container=$1
  variable=$2
  [ "$container" = "$last" ] || json=$(described "$container" 2> /dev/null)
  last=$container
  pair=$(printf '%s\n' "$json" | sed -n 's/^ *"\([^"\\]*=[^"\\]*\)",\{0,1\}$/\1/p' | while read -r line; do
    case $line in "$variable="*) printf '%s\n' "$line" ;; esac
  done | tail -n 1)
  [ -z "$pair" ] || printf 'variable %s %s\n' "$(encoded "$container")" "$(encoded "$pair")"
  shift 2
done
