"""The checks of a repair or a restore that gives hosts other addresses, or the cluster another endpoint."""
