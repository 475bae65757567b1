"""Tests of ``runbook.etcd_files``."""
