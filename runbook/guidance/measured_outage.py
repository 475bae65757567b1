"""The outage that triage and the question predict. A test keeps these figures equal to docs/dev/figures.md."""

from __future__ import annotations

HEALTHY = 18
"""Seconds for which the API of a small, healthy kubeadm cluster was down."""
DEAD = 26
"""Seconds from typing ``run`` to the first answer of that cluster, with all of its data destroyed."""
IN_TESTS = f"{HEALTHY} s on a small, healthy test cluster; a dead one was back {DEAD} s after `run` began"
