"""Change single bits of a statement and its signature: ``python -m benchmarks.tampering [COUNT]``."""

import random
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from runbook.drill.evidence import archive, signatures
from runbook.drill.evidence.audit import AuditPolicy, audit
from runbook.drill.evidence.statement import build_statement
from runbook.drill.record import DrillRecord
from runbook.plan.drill_plan import Drill
from runbook.plan.plan import StoreLocation


class Signed:
    """A directory with a key from ssh-keygen, its allowed-signers file, and evidence."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir(exist_ok=True)
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key"], check=True)
        self.folder, self.allowed, self.key = (
            folder,
            folder / "signers",
            signatures.load_signing_key(folder / "key", print),
        )
        self.allowed.write_text(f"drills@example.org {(folder / 'key.pub').read_text()}")
        self.count = 0

    def write(self, **facts: Any) -> Path:
        """Sign a statement with these facts, and return its path."""
        self.count += 1
        file = self.folder / f"prod-{self.count}.drill.json"
        made = build_statement(
            Drill(StoreLocation("s3://backups/prod")), DrillRecord(print, "prod", rpo=3600, rto=4.2), None
        )
        made["predicate"] |= {"file": file.name, **facts}
        for name, content in archive.render_files(made, self.key).items():
            (self.folder / name).write_bytes(content)
        return file


def accepted(signed: Signed, count: int) -> int:
    """Return how many of ``count`` different changes pass the verification."""
    file = signed.write(store="s3://backups/" + "x" * 200)
    cut, both = file.stat().st_size, file.read_bytes() + Path(f"{file}.sig").read_bytes()

    def passes(mask: int) -> bool:
        changed = (int.from_bytes(both) ^ mask).to_bytes(len(both))
        return not audit(file.name, changed[:cut], changed[cut:], AuditPolicy(signed.allowed.read_bytes())).refusal

    assert passes(0)
    bits = random.Random(1).sample(range(8 * len(both)), count)  # noqa: S311 - a sample
    return sum(passes(1 << bit) for bit in bits)


if __name__ == "__main__":
    tried = int(sys.argv[1]) if sys.argv[1:] else 10_000
    with tempfile.TemporaryDirectory() as home:
        passed = accepted(Signed(Path(home)), tried)
    print(f"{passed} of {tried} single-bit changes were accepted")
    sys.exit(bool(passed))
