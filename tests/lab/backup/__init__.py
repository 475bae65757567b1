"""Snapshots that are saved, scheduled and followed on a real control plane."""
