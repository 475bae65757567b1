"""The series of etcd, as parameters of tests."""

import pytest

from runbook.lab import etcdbuild
from runbook.lab.programs import cache_dir

BUILT = [
    pytest.param(
        name, marks=pytest.mark.skipif(not etcdbuild.find_built(cache_dir(), name), reason=f"make etcd-{name}")
    )
    for name in etcdbuild.SERIES
]
"""A build takes minutes, so no test starts one."""
EVERY = ["3.5", *BUILT]
