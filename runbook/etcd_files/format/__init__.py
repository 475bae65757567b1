"""Read etcd snapshot files."""
