"""Commands for the tools of etcd and Kubernetes, and parsers for their output and for a cluster's files."""
