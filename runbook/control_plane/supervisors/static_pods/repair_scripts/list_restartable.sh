# Prints the containers that the kubelet would start again.
#
# It prints nothing at all without a kubelet or a runtime, because no container would start again.

systemctl is-active --quiet kubelet && containers=$(crictl ps -a -o json) || exit 0
printf '%s\n----\n' "$containers"
