"""The lock files: all that pyproject.toml asks for, by version and hash, and no word of where it came from."""

import re
import tomllib
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).parents[2]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())
RUNTIME = PROJECT["project"]["dependencies"]
FILES = {"requirements.txt": RUNTIME, "requirements-dev.txt": [*RUNTIME, *PROJECT["dependency-groups"]["dev"]]}
FILES["requirements-dist.txt"] = PROJECT["dependency-groups"]["dist"]


def locked(file: str) -> dict[str, tuple[str, int]]:
    """Version and number of hashes of each package."""
    found: dict[str, tuple[str, int]] = {}
    for entry in re.split(r"\n(?=\S)", (ROOT / file).read_text()):
        if not entry.startswith("#"):
            line, *hashes = entry.rstrip().split(" \\\n    ")
            assert all(re.fullmatch(r"--hash=sha256:[0-9a-f]{64}", text) for text in hashes), entry
            name, _, version = line.partition(" ;")[0].partition("==")
            found[canonicalize_name(name)] = version, len(hashes)
    return found


@pytest.mark.parametrize(("file", "wanted"), FILES.items(), ids=FILES.keys())
def test_everything_is_locked_with_its_hashes(file: str, wanted: list[str]) -> None:
    have = locked(file)
    for text in wanted:
        asked = Requirement(text)
        assert have[canonicalize_name(asked.name)][0] in asked.specifier, f"{text}: run `make lock`"
    assert all(hashes for _, hashes in have.values())
    assert locked("requirements.txt")["cryptography"][1] > 10, (
        "the files of every machine, not only of the one that locked them"
    )
    assert "://" not in (ROOT / file).read_text()


def test_no_paramiko_is_allowed_that_signs_with_sha1() -> None:
    asked = next(found for found in map(Requirement, RUNTIME) if found.name == "paramiko")
    assert "4.0.0" not in asked.specifier, "CVE-2026-44405"


def test_both_requirements_files_pin_the_same_versions() -> None:
    everything = locked("requirements-dev.txt")
    assert {name: everything.get(name) for name in locked("requirements.txt")} == locked("requirements.txt")
