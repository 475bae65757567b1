"""Tests of ``runbook.snapshots.etcd_files``."""
