"""Copies of a cluster's data under misleading names, and a judge of triage's choice among them."""
