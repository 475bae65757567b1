"""Where the plain copy of a snapshot is while it is inspected."""

import os
import sys

import pytest

from runbook.backup.inspection import Inspection
from runbook.base import scratch
from tests.support.store import SAMPLE


@pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")
@pytest.mark.parametrize("python", ["as installed", "of conda-forge"])
@pytest.mark.parametrize(("available", "limit", "fits"), [(10**6, "max", True), (9, "max", False), (10**6, "9", False)])
def test_an_inspection_needs_no_disk_if_there_is_plenty_of_memory(
    tmp_path, monkeypatch, python, available, limit, fits
):
    if python == "of conda-forge":
        monkeypatch.delattr(os, "memfd_create", raising=False)
    files = {"proc/meminfo": f"MemAvailable: {available} kB", "proc/self/cgroup": "0::/slice/unit"}
    for name, text in (files | {"sys/fs/cgroup/slice/memory.max": limit}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.setattr(scratch, "ROOT", tmp_path)
    data = SAMPLE.read_bytes()
    on_disk, inspection = (Inspection([data], len(data), off_disk=off_disk) for off_disk in (False, True))
    assert list(on_disk) == [data]
    monkeypatch.setenv("TMPDIR", str(tmp_path / "gone"))
    assert list(inspection) == [data]
    assert (not inspection.why_unchecked, inspection.flaws) == (fits, on_disk.flaws if fits else ())
