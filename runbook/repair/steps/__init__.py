"""Repair single members of a kubeadm control plane, while the others serve."""
