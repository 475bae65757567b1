"""On a host nothing waits by the clock: a step of its time would end the wait at once, or never."""

from __future__ import annotations

import re
from pathlib import Path

import runbook

ASKED = {"survey/discovering/read_lock.sh", "cluster/read_certificates.sh", "cluster/renewable.sh"}
ASKED |= {f"survey/collectors/{name}.sh" for name in ("databases", "etcd_metrics", "machine")}
ASKED |= {"supervisors/static_pods/observer/containers.sh", "triage/kept_hashes.sh"}
ASKED |= {"supervisors/kubeadm/reverting/find_copies.sh", "backup/follow/clock.sh", "cluster/kept_data.sh"}
ASKED |= {"checks/scripts/log_age.sh"}
"""The scripts that ask for the date because it is what they report, or compare with a certificate's or a file's."""


def test_no_waiting_script_reads_the_wall_clock() -> None:
    root = Path(runbook.__file__).parent
    texts = {str(file.relative_to(root)): file.read_text() for file in [*root.rglob("*.sh"), *root.rglob("*.py")]}
    found = {name: text for name, text in texts.items() if "date +%s" in text}
    assert set(found) == ASKED
    for text in found.values():
        assert not re.search(r"\b(?:while(?! IFS= read )|until|sleep)\b", text)
