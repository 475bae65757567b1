"""What is true of a host, and how to stop and start its services."""
