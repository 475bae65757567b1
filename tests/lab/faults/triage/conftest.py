"""Each test spoils a lab of its own."""

import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from runbook.lab import Lab
from tests.lab.faults.triage.fixture_types import Up
from tests.lab.large_databases import enlarged
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import NAMESPACE


@pytest.fixture
def up(tmp_path: Path) -> Iterator[Up]:
    """A lab with the namespace payments. The key ``era`` is ``old`` in the snapshot, and ``kept`` in the cluster.

    As in production, each database is so large that triage only skims it, unless the test asks for ``small`` ones.
    """
    name = f"triage{os.getpid()}"

    def boot(*, small: bool = False, **options: Any) -> LabDriver:
        responder = LabDriver(Lab.up(name, wait=180, **options), tmp_path)
        if not small:
            enlarged(responder.lab)
        responder.lab.fill()
        responder.put(NAMESPACE, json.dumps({"metadata": {"name": "payments"}}))
        responder.put("era", "old")
        responder.lab.snapshot(responder.snapshot)
        responder.put("era", "kept")
        return responder

    yield boot
    Lab(name).down()
