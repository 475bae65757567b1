"""Read, store, compare and choose etcd's data."""
