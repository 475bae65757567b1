# Functions for a fenced host's virtual IP. Each script begins with the arguments: the list of kube-vip's addresses, which
# may be missing, and the host's own names and addresses, with spaces. Read-only.
# shellcheck disable=SC2086,SC2046 # names and addresses are single words

set -f
resolved() { for name in "$@"; do printf '%s\n' "$name"; timeout 5 getent ahosts -- "$name" | cut -d ' ' -f 1; done; }
of_kube_vip=$(resolved $(cat -- "$1" 2> /dev/null))
own=$(resolved $2)
shift 2
listing=$(ip -o address show) || exit 1
is_among() { printf '%s\n' "$2" | grep -qxF -- "${1%/*}"; }
is_of_kube_vip() { is_among "$1" "$of_kube_vip"; }
# Prints ADDRESS/PREFIX and the interface, for each address that the plan does not give the host.
other_addresses() {
  printf '%s\n' "$listing" | while read -r _ device _ address _; do
    case $address in "" | 127.* | ::1/*) continue ;; esac
    is_among "$address" "$own" || echo "$address $device"
  done
}
