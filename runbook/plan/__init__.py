"""Plans, steps, and other data that all packages share. No I/O."""
