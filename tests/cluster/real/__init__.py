"""A real kubeadm cluster on this machine, to run runbook against: `python -m tests.cluster.real`, `make real`.

See docs/dev/real-cluster.md. CI runs one scenario: `make test-real`.
"""
