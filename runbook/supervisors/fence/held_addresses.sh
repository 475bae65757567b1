# Further arguments: the hosts that clients call; see addresses.sh. Prints each virtual IP, and its interface. Read-only.

called=$(resolved "$@")
other_addresses | while read -r address device _; do
  bare=${address%/*}
  if is_among "$bare" "$called" || is_of kube-vip "$bare" || is_of keepalived "$bare" ||
    grep -rhswF -- "$bare" /etc/keepalived | grep -qv src_ip; then
    echo "$address $device"
  fi
done
