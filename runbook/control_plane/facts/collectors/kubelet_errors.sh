# Prints the running kubelet's last error of each kind.
#
# Argument: the kubelet's process ID. Read-only. It first prints the host's local time as klog writes it. A kind is a line of the kubelet's source, together
# with a part of the control plane. What it says about other pods is left out. That it does not admit a pod, it says
# only once.
# shellcheck disable=SC2016 # awk expands its own $
: from must.sh must
: from telling.sh joined

pid=$1
date '+%m%d %H:%M:%S'
must journalctl -q --no-pager -b -o cat -n 4000 --since=-6h _SYSTEMD_UNIT=kubelet.service "_PID=$pid" 2> /dev/null |
  joined |
  must awk '/^E[0-9][0-9][0-9][0-9] |"Pod admission denied"|"Failed to admit pod/ {
      part = match($0, /["\/](etcd|kube-apiserver|kube-controller-manager|kube-scheduler)[-.]/) ? substr($0, RSTART, RLENGTH) : ""
      if (part == "" && / pod[= ]"/) next
      last[$4 part] = NR " " (length($0) > 3000 ? substr($0, 1, 2700) " " substr($0, length($0) - 299) : $0)
    }
    END { for (kind in last) print last[kind] }' | must sort -n | must tail -n 40 | cut -d ' ' -f 2-
