"""The checks and steps of a restore, and whole restores."""
