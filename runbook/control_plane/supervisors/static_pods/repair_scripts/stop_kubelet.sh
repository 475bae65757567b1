# Stops the kubelet again if this run has found it stopped.
#
# Argument: the file that services.sh creates if it has found the kubelet stopped.

set -eu
found_stopped=$1
[ -e "$found_stopped" ] || exit 0
systemctl stop kubelet
rm -f -- "$found_stopped"
