"""A value that etcd cannot parse is found without a start, and one that it takes is never refused."""

import subprocess

import pytest

from runbook.lab import toolchain
from runbook.supervisors.flags import Word, etcd_settings

FLAGS = (
    *(f"--quota-backend-bytes={value}" for value in ("8Gi", "8e9", "", "-1", "0x5000", "8_000", "8589934592")),
    *(f"--heartbeat-interval={value}" for value in ("100ms", "100")),
    *(f"--grpc-keepalive-timeout={value}" for value in ("20", "1d", "0", "1m30s", "1.5h", "10us")),
    *(f"--experimental-corrupt-check-time={value}" for value in ("5", "5m")),
)


@pytest.mark.slow
def test_etcd_refuses_the_same_values():
    etcd = toolchain.ensure().programs["etcd"]
    for flag in FLAGS:
        is_refused = subprocess.run([etcd, flag, "--version"], capture_output=True).returncode != 0
        assert bool(etcd_settings([Word(flag)], {}).faults) == is_refused, flag


@pytest.mark.parametrize(("value", "faults"), [("8Gi", 1), ("8589934592", 0)])
def test_variables_and_files_count_too(value, faults):
    assert len(etcd_settings([], {"ETCD_QUOTA_BACKEND_BYTES": Word(value)}).faults) == faults
    assert len(etcd_settings([Word("--config-file=/e.yml")], {}, f"quota-backend-bytes: {value}").faults) == faults
