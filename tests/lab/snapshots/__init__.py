"""Reading, storing and choosing the data of a real etcd."""
