"""Build an ordinary snapshot from a database and a write-ahead log, on this machine and without an etcd."""
