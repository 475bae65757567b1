# Prints the manifests that kubeadm would write on a new machine.
#
# Argument: a configuration for `kubeadm init`. Each line has a manifest's name and its content in base64. It is a dry
# run in a directory of its own, which is removed.

set -eu
umask 077
configuration=$1
work=$(mktemp -d)
trap 'rm -rf -- "$work"' EXIT
mkdir -- "$work/out"
printf %s "$configuration" > "$work/kubeadm.yaml"
export KUBEADM_INIT_DRYRUN_DIR="$work/out"
kubeadm init phase control-plane all --dry-run --config "$work/kubeadm.yaml" > /dev/null
kubeadm init phase etcd local --dry-run --config "$work/kubeadm.yaml" > /dev/null
# An older kubeadm makes a further directory in there.
find "$work/out" -type f -name '*.yaml' -exec sh -c 'printf "%s %s\n" "${1##*/}" "$(base64 -w 0 < "$1")"' sh {} ';'
