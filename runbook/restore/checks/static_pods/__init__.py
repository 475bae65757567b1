"""Checks for hosts whose services are static pods: manifests, the kubelet and the container runtime."""
