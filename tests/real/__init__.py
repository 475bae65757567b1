"""A real kubeadm cluster on this machine, to run runbook against: `python -m tests.real`, `make real`.

See docs/dev/real-cluster.md. Nothing of it is part of `make test`.
"""
