"""Identify this program more exactly than by its version: by its commit, or by the installed file.

Several builds may have the same version, and some runs need the program that started them. Names on a package index
are not used: the package there may be somebody else's.
"""

import hashlib
import json
import os
import re
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit
lazy from importlib import metadata

from runbook.base import formats, one_file
from runbook.base.errors import NextStep
from runbook.base.invocation import PYTHON

DISTRIBUTION = "etcd-runbook"
COMMIT = re.compile(r"[0-9a-f]{40}")
_SHA256 = re.compile(r"[0-9a-f]{64}")
_RELEASE_FILE_NAME = re.compile(r"runbook(?:-arm64)?|[A-Za-z0-9][A-Za-z0-9._+-]{0,150}\.(?:whl|tar\.gz|pyz)")


def origin() -> dict[str, str]:
    """Return ``commit``, ``file`` and ``sha256``, as far as they are known. Reads only files, and never raises."""
    package = Path(__file__).resolve().parents[2]
    try:
        if recorded := _read_recorded_commit(package):
            return (_identify_one_file() or _read_direct_url()) | recorded
        return _read_checkout_commit(package.parent) or _identify_one_file() or _read_direct_url()
    except OSError, ValueError, RecursionError:
        return {}


def _read_recorded_commit(package: Path) -> dict[str, str]:
    """Return the commit that setup.py or `git archive` has recorded. In a clone, the file has a placeholder."""
    file = package / "engine/runs/commit.txt"
    return _keep_valid({"commit": file.read_text().strip()}) if file.is_file() else {}


def _read_checkout_commit(root: Path) -> dict[str, str]:
    git_dir = root / ".git"
    if git_dir.is_file():  # a linked worktree
        git_dir = root / git_dir.read_text().partition("gitdir: ")[2].strip()
    if not (git_dir / "HEAD").is_file():
        return {}
    head = (git_dir / "HEAD").read_text().strip()
    ref = head.removeprefix("ref: ")
    commit = head if ref == head else _resolve_git_ref(git_dir, ref)
    return _keep_valid({"commit": commit})


def _resolve_git_ref(git_dir: Path, ref: str) -> str:
    """Return the commit of a branch; "" if it has none."""
    common_dir = git_dir
    if (git_dir / "commondir").is_file():
        common_dir = git_dir / (git_dir / "commondir").read_text().strip()
    for directory in (git_dir, common_dir):
        if (directory / ref).is_file():
            return (directory / ref).read_text().strip()
    packed_refs = common_dir / "packed-refs"
    lines = packed_refs.read_text().splitlines() if packed_refs.is_file() else []
    return next((line.partition(" ")[0] for line in lines if line.endswith(f" {ref}")), "")


def _identify_one_file() -> dict[str, str]:
    """Return the checksum of the one-file program, and its name in a release: installed, it may have another."""
    if not (path := one_file.path()):
        return {}
    name = one_file.NAMES[os.uname().machine] if one_file.is_standalone() else "runbook.pyz"
    with path.open("rb") as file:
        return {"file": name, "sha256": hashlib.file_digest(file, "sha256").hexdigest()}


def _read_direct_url() -> dict[str, str]:
    """Read pip's record of the wheel, archive or repository that it installed (PEP 610)."""
    try:
        text = metadata.distribution(DISTRIBUTION).read_text("direct_url.json")
    except metadata.PackageNotFoundError:
        return {}
    record: Any = json.loads(text) if text else {}
    if not isinstance(record, dict):
        return {}
    archive = record.get("archive_info")
    vcs = record.get("vcs_info")
    if isinstance(vcs, dict):
        return _keep_valid({"commit": vcs.get("commit_id")})
    if not isinstance(archive, dict):
        return {}
    hashes = archive.get("hashes")
    sha256 = hashes.get("sha256") if isinstance(hashes, dict) else str(archive.get("hash", "")).partition("sha256=")[2]
    name = unquote(urlsplit(str(record.get("url", ""))).path).rpartition("/")[2]
    return _keep_valid({"file": name, "sha256": sha256})


def _keep_valid(fields: Mapping[str, Any]) -> dict[str, str]:
    """Keep only values in the expected format: a journal may come from a host, and this becomes advice."""
    patterns = {"commit": COMMIT, "file": _RELEASE_FILE_NAME, "sha256": _SHA256}
    return {
        key: value
        for key, value in fields.items()
        if key in patterns and isinstance(value, str) and patterns[key].fullmatch(value)
    }


def _installed_origin(build: Mapping[str, Any]) -> dict[str, str]:
    installed = build.get("installed")
    return _keep_valid(installed) if isinstance(installed, Mapping) else {}


def describe(build: Mapping[str, Any]) -> str:
    """Describe the program that a journal names with the fields ``version`` and ``installed``."""
    installed = _installed_origin(build)
    version = build.get("version")
    version_text = str(version) if formats.parse_release(version) else "of an unknown version"
    if "commit" in installed:
        return f"{version_text} (commit {installed['commit'][:12]})"
    if {"file", "sha256"} <= installed.keys():
        return f"{version_text} ({installed['file']}, sha256 {installed['sha256'][:12]}…)"
    return version_text


def _venv_path(commit: str) -> str:
    return f"~/runbook-{commit[:7]}"


def install_steps(build: Mapping[str, Any]) -> tuple[NextStep, ...]:
    """Return the ways to get that program, next to this one; () if the journal does not name the program."""
    installed = _installed_origin(build)
    steps = []
    if commit := installed.get("commit"):
        venv = _venv_path(commit)
        # Not pip's git+file://: from a shallow clone, git would start fetches without end.
        install_command = f"git archive --prefix=runbook/ -o {venv}.tar.gz {commit} && {PYTHON} -m venv {venv}"
        install_command += f" && {venv}/bin/pip install {venv}.tar.gz"
        note = f"in the top directory of a clone of this project: installs {venv}/bin/runbook"
        steps.append(NextStep(install_command, note))
    if {"file", "sha256"} <= installed.keys():
        note = f"must print {installed['sha256']}; then: {_command_to_use(installed['file'])}"
        steps.append(NextStep(f"sha256sum {installed['file']}", f"or, without a clone: {note}" if steps else note))
    return tuple(steps)


def _command_to_use(release_file: str) -> str:
    if release_file in one_file.NAMES.values():
        return f"./{release_file}"
    if release_file.endswith(".pyz"):
        return f"sh ./{release_file}"  # its first lines look for a Python that it supports
    return f"pip install ./{release_file}"


def with_build(build: Mapping[str, Any], steps: Iterable[NextStep], verbs: Collection[str]) -> tuple[NextStep, ...]:
    """Return the steps, with the program of that commit for these verbs. The command that installs it precedes them."""
    new_steps: list[NextStep] = []
    for step in steps:
        if step.verb in verbs:
            venv = _venv_path(_installed_origin(build)["commit"])
            new_steps += [*install_steps(build), NextStep(f"{venv}/bin/{step.command}", step.note)]
        else:
            new_steps.append(step)
    return tuple(dict.fromkeys(new_steps))
