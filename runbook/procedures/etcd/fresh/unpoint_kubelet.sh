# Argument: the copy of kubelet.conf that exists if the run has changed that file. Restarts the kubelet, and removes it.

set -eu
[ -e "$1" ] || exit 0
systemctl restart kubelet
rm -f -- "$1"
