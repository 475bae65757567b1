"""What an operation does to etcd and its data, whichever supervisor runs the services."""
