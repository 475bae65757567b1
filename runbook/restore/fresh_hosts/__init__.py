"""Restore a cluster on new machines, from a snapshot and a bundle."""
