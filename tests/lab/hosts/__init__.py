"""Access to the hosts, against real SSH servers."""
