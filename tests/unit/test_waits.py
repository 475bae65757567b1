"""On a host nothing waits by the clock: a step of its time would end the wait at once, or never."""

import re
from pathlib import Path

import runbook

ASKED = {
    "control_plane/facts/discovering/read_lock.sh",
    "hosts/programs/read_certificates.sh",
    "hosts/programs/renewable.sh",
}
ASKED |= {f"control_plane/facts/collectors/{name}.sh" for name in ("databases", "etcd_metrics", "machine")}
ASKED |= {"control_plane/supervisors/static_pods/observer/containers.sh", "triage/kept_hashes.sh"}
ASKED |= {
    "control_plane/supervisors/kubeadm/reverting/find_copies.sh",
    "backup/follow/clock.sh",
    "hosts/programs/kept_data.sh",
}
ASKED |= {"control_plane/checks/scripts/log_age.sh"}
"""The scripts that ask for the date because it is what they report, or compare with a certificate's or a file's."""


def test_no_waiting_script_reads_the_wall_clock() -> None:
    root = Path(runbook.__file__).parent
    texts = {str(file.relative_to(root)): file.read_text() for file in [*root.rglob("*.sh"), *root.rglob("*.py")]}
    found = {name: text for name, text in texts.items() if "date +%s" in text}
    assert set(found) == ASKED
    for text in found.values():
        assert not re.search(r"\b(?:while(?! IFS= read )|until|sleep)\b", text)
