# Functions for a host that has lost kubeadm's files, and for the member that it gets them from. Each script begins with
# the arguments: manifest directory, and the three directories of renewable.sh. Read-only.
# shellcheck disable=SC2034 # the script that follows reads the variables

manifests=$1 of_etcd=$2 pki=$3 configs=$4
shift 4
PODS='etcd.yaml kube-apiserver.yaml kube-controller-manager.yaml kube-scheduler.yaml'
# What all control planes share. Without sa.key, kubeadm would silently make another one.
shared_files() {
  printf '%s\n' "$pki/ca.crt" "$pki/ca.key" "$pki/front-proxy-ca.crt" "$pki/front-proxy-ca.key" "$of_etcd/ca.crt" \
    "$of_etcd/ca.key" "$pki/sa.key" "$pki/sa.pub"
}
issued_files() {
  for stem in "$pki/apiserver" "$pki/apiserver-etcd-client" "$pki/apiserver-kubelet-client" "$pki/front-proxy-client" \
    "$of_etcd/server" "$of_etcd/peer" "$of_etcd/healthcheck-client"; do
    printf '%s\n' "$stem.crt" "$stem.key"
  done
  printf '%s\n' "$configs/admin.conf" "$configs/kubelet.conf" "$configs/controller-manager.conf" "$configs/scheduler.conf"
}
# kubeadm would keep a certificate for another address, so a host is blank only without any of these files.
is_blank() {
  for pod in $PODS; do
    [ ! -e "$manifests/$pod" ] && [ ! -e "$manifests/.$pod.removed" ] && [ ! -e "$manifests/.$pod.fenced" ] || return 1
  done
  { shared_files; issued_files; } | while IFS= read -r file; do [ ! -e "$file" ] || exit 1; done
}
in_manifests() { for pod in $PODS; do sed -n "$1" "$manifests/$pod"; done | sort -u; }
worth_copying() {
  while IFS= read -r file; do
    case $file in *.log) continue ;; esac
    [ -f "$file" ] && [ "$(wc -c < "$file")" -le 1000000 ] || continue
    { shared_files; issued_files; } | grep -qxF -- "$file" || printf '%s\n' "$file"
  done | sort -u
}
volumes() { in_manifests 's|^ *path: *\(/.*\)|\1|p'; }
mounted_files() { volumes | worth_copying; }
# Prints the other small files that flags name, such as an EncryptionConfiguration. A flag has the container's path, so
# each of its endings is tried in each volume.
named_files() {
  in_manifests "/log-path=\|log-file=/d; s|^ *- [\"']*--[a-z-]*=\(/[^\"']*\).*|\1|p" | while IFS= read -r file; do
    printf '%s\n' "$file"
    [ ! -f "$file" ] || continue
    volumes | while IFS= read -r volume; do
      ending=$file
      while [ "${ending#*/}" != "$ending" ]; do
        ending=${ending#*/}
        printf '%s\n' "$volume/$ending"
      done
    done
  done | worth_copying
}
# Arguments: a manifest's name, this host's address, the newcomer's address, its name, the members that it joins. Prints
# the manifest for the newcomer. A copy keeps the edits by hand, which kubeadm's own manifests would lack. Only the
# host's own addresses change: an issuer of tokens, for example, must be the same on all hosts.
adapted() {
  own_lines='advertise-\|listen-\|bind-address=\|^ *host: \|--etcd-servers=[^,]*$'
  if [ "$1" = etcd.yaml ]; then edited "$manifests/$1" manifest "$5"; else cat -- "$manifests/$1"; fi |
    sed -e "/$own_lines/s/\b$(printf %s "$2" | sed 's/\./\\./g')\b/$3/g" -e "s/^\( *- [\"']*--name=\)[^\"']*/\1$4/"
}
# Arguments: a ConfigMap in kube-system, its key, then kubectl with its flags. Prints nothing if it does not exist.
config_map() {
  name=$1 key=$2
  shift 2
  "$@" get configmap "$name" -n kube-system --ignore-not-found -o "jsonpath={.data.$key}"
}
lacking() {
  { shared_files; for pod in $PODS; do printf '%s\n' "$manifests/$pod"; done; } | while IFS= read -r file; do
    [ -s "$file" ] || printf '%s\n' "$file"
  done
}
# Arguments: kind and path. Prints the input as a line for issue_files.sh.
line() { printf '%s :%s %s\n' "$1" "$(base64 -w 0)" "$2"; }
# Arguments: a host's address, its API server's port, its name, its runtime's socket, the texts of the ConfigMaps, and
# `false` if its Node gets no taint.
kubeadm_config() {
  cat << CONFIG
$(printf '%s\n' "$5" | grep '^apiVersion:')
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: "$1", bindPort: $2}
nodeRegistration:
  name: "$3"
  criSocket: "$4"$([ "${7:-}" != false ] || printf '\n  taints: []')
---
$5${6:+
---
$6}
CONFIG
}
