"""Read etcd's write-ahead log."""
