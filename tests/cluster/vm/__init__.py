"""A restore on a virtual machine with its own kernel: `make test-vm`. docs/dev/virtual-machines.md describes it."""
