"""Read etcd's files without any host: the bbolt database, the write-ahead log, and the objects in them."""
