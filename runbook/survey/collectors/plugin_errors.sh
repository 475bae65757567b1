# Prints why a running container runtime has not loaded its plugins for the kubelet.
#
# Argument: the unit of a container runtime. Read-only. containerd says that once, as a warning, and runs on.

pid=$(systemctl show -p MainPID -- "$1")
journalctl -q --no-pager -b -o cat "_SYSTEMD_UNIT=$1" "_PID=${pid#*=}" 2> /dev/null | head -n 500 |
  grep -a -E 'failed to load plugin.*[.]cri' | head -n 3 | cut -c 1-4000
