"""Supervisors: each knows one way in which hosts run etcd and the control plane."""
