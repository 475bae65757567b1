"""Tests that need real programs, such as etcd or an object store, or a released version."""
