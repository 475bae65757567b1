# Restarts the kubelet if this run has changed its kubeconfig, and then removes the run's copy of that file.
#
# Argument: the copy of kubelet.conf that exists if the run has changed that file.

set -eu
kept_copy=$1
[ -e "$kept_copy" ] || exit 0
systemctl restart kubelet
rm -f -- "$kept_copy"
