# Prints the host's time, name, addresses, memory and swap, and the kernel's warnings of the last ten minutes.
: from must.sh must no_answer
: from virtual_ips.sh keepalived_ips kube_vip_addresses

export LC_ALL=C PATH="$PATH:/usr/sbin:/sbin"
echo "now $(date +%s.%N)"
echo "hostname $(uname -n)"
! command -v ip > /dev/null || must ip -o addr show |
  must sed -n -e '/ kube-ipvs0 /d' -e '/ scope link /d' -e 's/.* inet6* \([^ /]*\).*/address \1/p'
[ ! -r /etc/keepalived/keepalived.conf ] || keepalived_ips /etc/keepalived/keepalived.conf
kube_vip_addresses /proc
for file in /proc/swaps /etc/fstab; do [ ! -r "$file" ] || set -- "$@" "$file"; done
awk '/^Mem(Total|Available):/ { print $1, $2 } FILENAME ~ /swaps$/ && FNR > 1 { print "swap", $1 }
  $1 !~ /^#/ && $3 == "swap" && $4 !~ /(^|,)noauto(,|$)/ { print "fstab", $1, $2, $3 }' /proc/meminfo "$@" || no_answer awk
[ ! -c /etc/systemd/system/swap.target ] || echo swap-masked
read -r up _ < /proc/uptime
{ dmesg --level emerg,alert,crit,err,warn 2> /dev/null || echo unread; } |
  awk -F '[][]' -v up="$up" '$0 == "unread" { print; next }
    $2 + 600 > up + 0 { sub(/^[^]]*\] /, ""); if (!/^ /) print substr("kernel " $0, 1, 300) }' | must tail -n 60
