# Runs on a control plane; see blank_host.sh. Further arguments: etcd's data directory, its WAL directory or "", then
# kubectl with its flags. Prints a line for each part of a bundle: kind or mode, content in base64, path. After a failure it
# prints nothing, because such output may be logged. Read-only.
# shellcheck disable=SC2154,SC2034 # blank_host.sh sets the variables, and reads PODS

set -eu
data=$1 wal=${2:-$1}
shift 2
lacks=$(lacking | tr '\n' ' ')
[ -z "$lacks" ] || { echo "this host lacks ${lacks% }" >&2; exit 1; }
cluster=$(config_map kubeadm-config ClusterConfiguration "$@")
kubelet=$(config_map kubelet-config kubelet "$@")
PODS=$(cd -- "$manifests" && for pod in *.yaml *.yml *.json; do [ ! -f "$pod" ] || printf '%s\n' "$pod"; done)
# A file may name another one beside it. Outside /etc, a directory rather has data or logs.
in_volumes() {
  { volumes; printf '%s\n' "$configs/patches"; } | of_the_cluster | not_the_systems | while IFS= read -r volume; do
    case $volume in /etc/?*) [ ! -d "$volume" ] || find -L "$volume" -maxdepth 4 -name '.?*' -prune -o -type f -print ;; esac
  done | worth_copying
}
# kubeadm mounts the directories of the system's CAs. Only a file that a flag names counts there.
not_the_systems() { grep -v -E '^(/etc/(ssl/certs|ca-certificates|pki)|/usr(/local)?/share)(/|$)' || :; }
of_the_cluster() {
  while IFS= read -r file; do
    case ${file%/}/ in
      */ca-certificates.crt/ | */ca-bundle.crt/ | */tls-ca-bundle.pem/) continue ;;
      /etc/ssl/ | /etc/hosts/ | /etc/localtime/ | /etc/machine-id/ | /etc/nsswitch.conf/ | /etc/resolv.conf/) continue ;;
      /proc/* | /sys/* | /dev/* | /run/* | /var/run/* | /var/log/* | /var/lib/kubelet/*) continue ;;
      "$data"/* | "$wal"/* | "$manifests"/* | "$configs"/tmp/* | "$configs"/super-admin.conf/) continue ;;
    esac
    printf '%s\n' "${file%/}"
  done
}
is_public() {
  [ -n "$(find -L "$1" -maxdepth 0 -perm -004)" ] || return 1
  above=$1
  while above=${above%/*} && [ -n "$above" ]; do
    [ -n "$(find -L "$above" -maxdepth 0 -perm -001)" ] || return 1
  done
}
parts() {
  printf %s "$cluster" | line cluster -
  printf %s "$kubelet" | line kubelet -
  {
    shared_files
    for pod in $PODS; do printf '%s\n' "$manifests/$pod"; done
    { named_files; mounted_files; in_volumes; } | of_the_cluster
  } | sort -u | while IFS= read -r file; do
    kind=600
    ! is_public "$file" || kind=644
    [ ! -x "$file" ] || kind=$(echo "$kind" | tr 64 75)
    content=$(base64 -w 0 < "$file")
    printf '%s :%s %s\n' "$kind" "$content" "$file"
  done
}
whole=$(parts)
printf '%s\n' "$whole"
