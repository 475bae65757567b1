# Defines functions that find the virtual IPs on a fenced host.
#
# Each script begins with the arguments: the list of kube-vip's addresses, which may be missing, and the host's own
# names and addresses, with spaces. Read-only.
# shellcheck disable=SC2086,SC2046 # names and addresses are single words
: from must.sh must no_answer

set -f
kube_vip_list=$1
own_names=$2
resolved() {
  for name in "$@"; do
    printf '%s\n' "$name"
    timeout 5 getent ahosts -- "$name" || case $? in 2 | 124) ;; *) no_answer getent ;; esac
  done | must cut -d ' ' -f 1
}
of_kube_vip=$(resolved $([ ! -e "$kube_vip_list" ] || must cat -- "$kube_vip_list"))
own=$(resolved $own_names)
shift 2
listing=$(ip -o address show) || exit 1
is_among() {
  sought_address=$1
  among=$2
  for one in $among; do [ "$one" != "${sought_address%/*}" ] || return 0; done; false
}
is_of_kube_vip() { is_among "$1" "$of_kube_vip"; }
# Prints ADDRESS/PREFIX and the interface, for each address that the plan does not give the host.
other_addresses() {
  printf '%s\n' "$listing" | while read -r _ device _ address _; do
    case $address in "" | 127.* | ::1/*) continue ;; esac
    is_among "$address" "$own" || echo "$address $device"
  done
}
