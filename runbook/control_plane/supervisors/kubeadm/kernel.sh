# Prints whether the host has swap turned on or lacks cgroup v2, and the kubelet's flags that accept either.
#
# The words are `swap` and `cgroup-v1`. Read-only.
# It also prints --resolv-conf if the kubelet has that flag, which overrides resolvConf in its configuration.

if { read -r _ && read -r _; } 2> /dev/null < /proc/swaps; then echo swap; fi
[ ! -d /sys/fs/cgroup/memory ] || [ -e /sys/fs/cgroup/cgroup.controllers ] || echo cgroup-v1
{ systemctl cat kubelet; cat /etc/default/kubelet /etc/sysconfig/kubelet; } 2> /dev/null | grep -v '^ *#' |
  grep -o -E -e '--fail-(swap-on|cgroupv1)=false' -e '--resolv-conf' || :
