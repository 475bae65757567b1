"""Snapshots built from a log, judged by real etcd servers."""
