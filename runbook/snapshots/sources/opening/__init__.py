"""Open a snapshot, wherever it is, and name its flaws. Every command does that through ``opener``."""
