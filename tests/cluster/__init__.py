"""Tests that need a real kubeadm cluster, in namespaces or on virtual machines."""
