# Removes the virtual IP that a stopped kube-vip has left on this host.
: from addresses.sh is_of_kube_vip other_addresses

other_addresses | while read -r address device; do
  if is_of_kube_vip "$address"; then
    ip address del "$address" dev "$device" && echo "removed $address from $device"
  fi
done
