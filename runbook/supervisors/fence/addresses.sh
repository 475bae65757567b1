# Functions for a fenced host's virtual IP. Each script begins with the arguments: manifest directory, and the host's own
# names and addresses, with spaces. Read-only.
# shellcheck disable=SC2086 # names and addresses are single words

manifests=$1
resolved() { for name in "$@"; do printf '%s\n' "$name"; timeout 5 getent ahosts "$name" | cut -d ' ' -f 1; done; }
own=$(resolved $2)
shift 2
listing=$(ip -o address show scope global) || exit 1
is_among() { printf '%s\n' "$2" | grep -qxF -- "$1"; }
# Prints ADDRESS/PREFIX, interface, and `added` or `first`, for each address that the plan does not give the host.
other_addresses() {
  printf '%s\n' "$listing" | while read -r _ device family address _; do
    kind=first
    if [ "$device" = lo ] || [ "${last:-}" = "$device $family" ]; then kind=added; fi
    last="$device $family"
    [ -z "$address" ] || is_among "${address%/*}" "$own" || echo "$address $device $kind"
  done
}
# Arguments: program, address. Succeeds if a fenced manifest of that program has the address.
is_of() {
  for file in "$manifests"/.*.fenced; do
    case ${file##*/} in .etcd.* | .kube-apiserver.* | .kube-controller-manager.* | .kube-scheduler.*) continue ;; esac
    if grep -qsF -- "$1" "$file" && grep -qwF -- "$2" "$file"; then return 0; fi
  done
  return 1
}
