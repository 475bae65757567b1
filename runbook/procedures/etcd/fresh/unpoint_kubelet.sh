# Restarts the kubelet if this run has changed its kubeconfig, and then removes the run's copy of that file.
#
# Argument: the copy of kubelet.conf that exists if the run has changed that file.

set -eu
[ -e "$1" ] || exit 0
systemctl restart kubelet
rm -f -- "$1"
