# Read-only. Prints the host's time, name, addresses, memory and swap, and the kernel's warnings of the last ten minutes.

export LC_ALL=C PATH="$PATH:/usr/sbin:/sbin"
echo "now $(date +%s.%N)"
echo "hostname $(uname -n)"
ip -o addr show 2> /dev/null | grep -v -e ' kube-ipvs0 ' -e ' scope link ' | sed -n 's/.* inet6* \([^ /]*\).*/address \1/p'
awk '/^Mem(Total|Available):/ { print $1, $2 }' /proc/meminfo
awk 'NR > 1 { print "swap", $1 }' /proc/swaps 2> /dev/null
awk '$1 !~ /^#/ && $3 == "swap" && $4 !~ /(^|,)noauto(,|$)/ { print "fstab", $1, $2, $3 }' /etc/fstab 2> /dev/null
[ "$(readlink /etc/systemd/system/swap.target)" != /dev/null ] || echo swap-masked
read -r up _ < /proc/uptime
{ dmesg --level emerg,alert,crit,err,warn 2> /dev/null || echo unread; } |
  awk -F '[][]' -v up="$up" '$0 == "unread" { print; next } $2 + 600 > up + 0 { sub(/^[^]]*\] /, ""); print "kernel", $0 }' |
  grep -a -v '^kernel  ' | tail -n 60 | cut -c 1-300
