"""Endpoint and credentials of each cloud provider, found where the provider's own tools look. Never in a plan.

Each module has ``NAME``, ``CREDENTIALS`` for messages, and ``access(place, env)``, which connects to nothing.
"""
