# Lets kubeadm write the kubelet's settings and start the kubelet, if the host was blank.
#
# Arguments: the directory of issue_files.sh, the file that says that the kubelet was found stopped.

set -eu
[ -e "$1/done" ] && [ ! -e "$1/kubelet" ] && grep -qx /var/lib/kubelet/config.yaml "$1/created" || exit 0
touch -- "$2"
sync -d -- "${2%/*}"
kubeadm init phase kubelet-start --config "$1/kubeadm.yaml"
for file in /var/lib/kubelet/*.yaml /var/lib/kubelet/*.env; do
  [ ! -e "$file" ] || sync -d -- "$file" /var/lib/kubelet
done
touch -- "$1/kubelet"
sync -d -- "$1"
