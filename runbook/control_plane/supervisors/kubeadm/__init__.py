"""A control plane of kubeadm as a set of files: bundle them on one host, and make new machines of them."""
