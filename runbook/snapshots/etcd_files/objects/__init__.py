"""Kubernetes objects in a database: find, decrypt, decode, clean and compare them."""
