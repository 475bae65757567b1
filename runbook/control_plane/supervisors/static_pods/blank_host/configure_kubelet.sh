# Lets kubeadm write the kubelet's settings and start the kubelet, if the host was blank.
#
# Arguments: the directory of issue_files.sh, the file that says that the kubelet was found stopped.

set -eu
work=$1
found_stopped=$2
[ -e "$work/done" ] && [ ! -e "$work/kubelet" ] && grep -qx /var/lib/kubelet/config.yaml "$work/created" || exit 0
touch -- "$found_stopped"
sync -d -- "${found_stopped%/*}"
kubeadm init phase kubelet-start --config "$work/kubeadm.yaml"
for file in /var/lib/kubelet/*.yaml /var/lib/kubelet/*.env; do
  [ ! -e "$file" ] || sync -d -- "$file" /var/lib/kubelet
done
touch -- "$work/kubelet"
sync -d -- "$work"
