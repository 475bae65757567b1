# Read-only. Prints `swap` if the host has swap turned on, `cgroup-v1` if it lacks the unified hierarchy, and each of
# the kubelet's own flags that accepts one of these.

if { read -r _ && read -r _; } 2> /dev/null < /proc/swaps; then echo swap; fi
[ ! -d /sys/fs/cgroup/memory ] || [ -e /sys/fs/cgroup/cgroup.controllers ] || echo cgroup-v1
{ systemctl cat kubelet; cat /etc/default/kubelet /etc/sysconfig/kubelet; } 2> /dev/null | grep -v '^ *#' |
  grep -o -E -e '--fail-(swap-on|cgroupv1)=false' || :
