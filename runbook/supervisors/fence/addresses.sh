# Defines functions that find the virtual IPs on a fenced host.
#
# Each script begins with the arguments: the list of kube-vip's addresses, which may be missing, and the host's own
# names and addresses, with spaces. Read-only.
# shellcheck disable=SC2086,SC2046 # names and addresses are single words

set -f
resolved() {
  for name in "$@"; do
    printf '%s\n' "$name"
    timeout 5 getent ahosts -- "$name" || case $? in 2 | 124) ;; *) no_answer getent ;; esac
  done | must cut -d ' ' -f 1
}
of_kube_vip=$(resolved $([ ! -e "$1" ] || must cat -- "$1"))
own=$(resolved $2)
shift 2
listing=$(ip -o address show) || exit 1
is_among() { for one in $2; do [ "$one" != "${1%/*}" ] || return 0; done; false; }
is_of_kube_vip() { is_among "$1" "$of_kube_vip"; }
# Prints ADDRESS/PREFIX and the interface, for each address that the plan does not give the host.
other_addresses() {
  printf '%s\n' "$listing" | while read -r _ device _ address _; do
    case $address in "" | 127.* | ::1/*) continue ;; esac
    is_among "$address" "$own" || echo "$address $device"
  done
}
