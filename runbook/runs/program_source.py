"""Identify this program more exactly than by its version: by its commit, or by the installed file.

Several builds may have the same version, and some runs need the program that started them. Names on a package index
are not used: the package there may be somebody else's.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
from collections.abc import Collection, Iterable, Mapping
from importlib import metadata
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from runbook.base import formats, one_file
from runbook.base.errors import NextStep

DISTRIBUTION = "etcd-runbook"
COMMIT = re.compile(r"[0-9a-f]{40}")
_SUM = re.compile(r"[0-9a-f]{64}")
_FILE = re.compile(r"runbook(?:-arm64)?|[A-Za-z0-9][A-Za-z0-9._+-]{0,150}\.(?:whl|tar\.gz|pyz)")


def origin() -> dict[str, str]:
    """Return ``commit``, ``file`` and ``sha256``, as far as they are known. Reads only files, and never raises."""
    package = Path(__file__).resolve().parents[1]
    try:
        if built := _built_from(package):
            return (_one_file() or _direct_url()) | built
        return _checkout(package.parent) or _one_file() or _direct_url()
    except (OSError, ValueError, RecursionError):
        return {}


def _built_from(package: Path) -> dict[str, str]:
    """Return the commit that setup.py or `git archive` has recorded. In a clone, the file has a placeholder."""
    file = package / "runs/commit.txt"
    return _known({"commit": file.read_text().strip()}) if file.is_file() else {}


def _checkout(root: Path) -> dict[str, str]:
    git = root / ".git"
    if git.is_file():  # a linked worktree
        git = root / git.read_text().partition("gitdir: ")[2].strip()
    if not (git / "HEAD").is_file():
        return {}
    head = (git / "HEAD").read_text().strip()
    ref = head.removeprefix("ref: ")
    shared = git / (git / "commondir").read_text().strip() if (git / "commondir").is_file() else git
    if ref == head:
        found = head
    elif (loose := next((d / ref for d in (git, shared) if (d / ref).is_file()), None)) is not None:
        found = loose.read_text().strip()
    else:
        packed = (shared / "packed-refs").read_text().splitlines() if (shared / "packed-refs").is_file() else []
        found = next((line.partition(" ")[0] for line in packed if line.endswith(f" {ref}")), "")
    return _known({"commit": found})


def _one_file() -> dict[str, str]:
    """Return the checksum of the one-file program, and its name in a release: installed, it may have another."""
    if not (path := one_file.path()):
        return {}
    name = one_file.NAMES[os.uname().machine] if one_file.standalone() else "runbook.pyz"
    with path.open("rb") as file:
        return {"file": name, "sha256": hashlib.file_digest(file, "sha256").hexdigest()}


def _direct_url() -> dict[str, str]:
    """Read pip's record of the wheel, archive or repository that it installed (PEP 610)."""
    try:
        text = metadata.distribution(DISTRIBUTION).read_text("direct_url.json")
    except metadata.PackageNotFoundError:
        return {}
    value: Any = json.loads(text) if text else {}
    if not isinstance(value, dict):
        return {}
    archive, vcs = value.get("archive_info"), value.get("vcs_info")
    if isinstance(vcs, dict):
        return _known({"commit": vcs.get("commit_id")})
    if not isinstance(archive, dict):
        return {}
    hashes = archive.get("hashes")
    sha256 = hashes.get("sha256") if isinstance(hashes, dict) else str(archive.get("hash", "")).partition("sha256=")[2]
    name = unquote(urlsplit(str(value.get("url", ""))).path).rpartition("/")[2]
    return _known({"file": name, "sha256": sha256})


def _known(found: Mapping[str, Any]) -> dict[str, str]:
    """Keep only values in the expected format: a journal may come from a host, and this becomes advice."""
    forms = {"commit": COMMIT, "file": _FILE, "sha256": _SUM}
    return {k: v for k, v in found.items() if k in forms and isinstance(v, str) and forms[k].fullmatch(v)}


def _installed(build: Mapping[str, Any]) -> dict[str, str]:
    found = build.get("installed")
    return _known(found) if isinstance(found, Mapping) else {}


def describe(build: Mapping[str, Any]) -> str:
    """Describe the program that a journal names with the fields ``version`` and ``installed``."""
    known, version = _installed(build), build.get("version")
    said = str(version) if formats.release(version) else "of an unknown version"
    if "commit" in known:
        return f"{said} (commit {known['commit'][:12]})"
    return f"{said} ({known['file']}, sha256 {known['sha256'][:12]}…)" if {"file", "sha256"} <= known.keys() else said


def _environment(commit: str) -> str:
    return f"~/runbook-{commit[:7]}"


def to_install(build: Mapping[str, Any]) -> tuple[NextStep, ...]:
    """Return the ways to get that program, next to this one; () if the journal does not name the program."""
    known = _installed(build)
    steps = []
    if commit := known.get("commit"):
        place = _environment(commit)
        # Not pip's git+file://: from a shallow clone, git would start fetches without end.
        typed = f"git archive --prefix=runbook/ -o {place}.tar.gz {commit} && python3 -m venv {place}"
        typed += f" && {place}/bin/pip install {place}.tar.gz"
        steps.append(NextStep(typed, f"in the top directory of a clone of this project: installs {place}/bin/runbook"))
    if {"file", "sha256"} <= known.keys():
        use = f"{'python3' if known['file'].endswith('.pyz') else 'pip install'} ./{known['file']}"
        use = f"./{known['file']}" if known["file"] in one_file.NAMES.values() else use
        note = f"must print {known['sha256']}; then: {use}"
        steps.append(NextStep(f"sha256sum {known['file']}", f"or, without a clone: {note}" if steps else note))
    return tuple(steps)


def with_build(build: Mapping[str, Any], steps: Iterable[NextStep], verbs: Collection[str]) -> tuple[NextStep, ...]:
    """Return the steps, with the program of that commit for these verbs. The command that installs it precedes them."""
    found: list[NextStep] = []
    for step in steps:
        if step.verb in verbs:
            place = _environment(_installed(build)["commit"])
            found += [*to_install(build), NextStep(f"{place}/bin/{step.command}", step.note)]
        else:
            found.append(step)
    return tuple(dict.fromkeys(found))
