# Prints the running processes of the control plane, the kubelet and the container runtime, with their flags.
: from say.sh say
: for bug_report/questions.py "${worst-}"

say ps -ww -o pid,lstart,args -C etcd,kube-apiserver,kube-scheduler,kube-controller,kubelet,containerd,crio,dockerd
worst=0
