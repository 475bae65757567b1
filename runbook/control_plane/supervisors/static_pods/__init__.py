"""Static pods: the kubelet runs each service from a manifest, as kubeadm sets it up."""
