# Prints why a running container runtime has not loaded its plugins for the kubelet.
#
# Argument: the unit of a container runtime. Read-only. containerd says that once, as a warning, and runs on.

unit=$1
pid=$(systemctl show -p MainPID -- "$unit")
journalctl -q --no-pager -b -o cat "_SYSTEMD_UNIT=$unit" "_PID=${pid#*=}" 2> /dev/null | head -n 500 |
  grep -a -E 'failed to load plugin.*[.]cri' | head -n 3 | cut -c 1-4000
