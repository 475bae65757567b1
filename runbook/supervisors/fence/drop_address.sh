# Removes the address that a stopped kube-vip has left behind; see addresses.sh. The first address of an interface may
# be the host's own, such as its ID in BGP, so that one stays.

other_addresses | while read -r address device kind; do
  if [ "$kind" = added ] && is_of kube-vip "${address%/*}"; then
    ip address del "$address" dev "$device" && echo "removed $address from $device"
  fi
done
