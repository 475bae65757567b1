# Prints the state and the settings of the kubelet.
# shellcheck disable=SC2034 # the end of each script reads `worst`

say systemctl status kubelet --no-pager --full --lines=0
say cat /var/lib/kubelet/kubeadm-flags.env
say cat /var/lib/kubelet/config.yaml
worst=0
