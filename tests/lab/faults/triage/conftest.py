"""Each test spoils a lab of its own."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from runbook.lab import Lab
from tests.lab.faults.triage.damage import NAMESPACE
from tests.lab.faults.triage.kit import Responder, Up
from tests.lab.kit import enlarged


@pytest.fixture
def up(tmp_path: Path) -> Iterator[Up]:
    """A lab with the namespace payments. The key ``era`` is ``old`` in the snapshot, and ``kept`` in the cluster.

    As in production, each database is so large that triage only skims it, unless the test asks for ``small`` ones.
    """
    name = f"triage{os.getpid()}"

    def boot(*, small: bool = False, **options: Any) -> Responder:
        responder = Responder(Lab.up(name, wait=180, **options), tmp_path)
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
