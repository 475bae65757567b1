"""Copy data from a host: once, compressed, and across a lost connection."""
