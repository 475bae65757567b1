"""Restores on virtual machines, each with its own kernel: `make test-vm`. docs/dev/virtual-machines.md describes it."""
