"""Find a cluster's snapshots, open them, name their flaws, and rank them."""
