"""A digest of the product's code. It depends only on the files' content, so it is the same in every checkout."""

from __future__ import annotations

import hashlib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
NO_CODE = ("__pycache__/*", ".*", "*~", "*.orig", "runs/commit.txt")


def digest(*names: str, root: Path = ROOT) -> str:
    """Return the SHA-256 of these files and directories."""
    found = hashlib.sha256()
    for name in names:
        for path in (root / name, *sorted((root / name).rglob("*"))):
            if path.is_file() and not any(map(path.match, NO_CODE)):
                found.update(bytes(path.relative_to(root)) + hashlib.sha256(path.read_bytes()).digest())
    return found.hexdigest()
