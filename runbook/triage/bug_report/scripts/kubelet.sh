# Prints the state and the settings of the kubelet.
: from say.sh say
: for bug_report/questions.py "${worst-}"

say systemctl status kubelet --no-pager --full --lines=0
say cat /var/lib/kubelet/kubeadm-flags.env
say cat /var/lib/kubelet/config.yaml
worst=0
