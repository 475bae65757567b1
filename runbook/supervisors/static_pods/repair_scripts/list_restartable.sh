# Read-only; read_manifests.sh follows. Prints the containers. It prints nothing at all without a kubelet or a runtime,
# because no container would start again.

systemctl is-active --quiet kubelet && containers=$(crictl ps -a -o json) || exit 0
printf '%s\n----\n' "$containers"
