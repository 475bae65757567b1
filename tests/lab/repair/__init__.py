"""Repairs of members, certificates, addresses and manifests."""
