"""Backups that other tools have written: packed or not, and without a sidecar."""
