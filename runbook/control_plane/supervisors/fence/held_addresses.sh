# Prints each virtual IP that this host still holds, and its interface.
#
# Further arguments: the hosts that clients call; see addresses.sh. Read-only.
: from addresses.sh is_among is_of_kube_vip other_addresses resolved
: from must.sh must

called=$(resolved "$@")
other_addresses | while read -r address device; do
  if is_among "$address" "$called" || is_of_kube_vip "$address" ||
    { [ -d /etc/keepalived ] && must grep -rhwF -- "${address%/*}" /etc/keepalived | must grep -qv src_ip; }; then
    echo "$address $device"
  fi
done
