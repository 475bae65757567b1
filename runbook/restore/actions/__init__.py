"""What the steps do to etcd and its data, whichever supervisor runs the services."""
