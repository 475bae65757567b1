"""Which versions of etcd are warned of, and what is better."""

import pytest

from runbook.hosts.programs.etcd_versions import Version, known_bugs, recommended_version, release_download
from tests.support.golden import golden


@pytest.mark.parametrize(
    "version",
    [
        (3, 5, 0),
        (3, 5, 2),
        (3, 5, 5),
        (3, 5, 22),
        (3, 5, 23),
        (3, 6, 4),
    ],
    ids=str,
)
def test_known_faults(version: Version) -> None:
    assert known_bugs(version)
    golden(*known_bugs(version))


@pytest.mark.parametrize("version", [(3, 5, 24), (3, 5, 26), (3, 6, 5), (3, 6, 16), (3, 7, 0), (3, 4, 34)])
def test_a_version_without_known_bugs_gets_an_empty_list(version: Version) -> None:
    assert known_bugs(version) == []


def test_each_known_bug_is_listed_once_and_the_recommended_version_has_none() -> None:
    assert len(known_bugs((3, 5, 1), (3, 5, 2))) == len(set(known_bugs((3, 5, 1)))) == 3
    for version in ((3, 5, 1), (3, 6, 0), (3, 7, 0)):
        assert known_bugs(recommended_version(version)) == []
        assert recommended_version(version)[:2] == version[:2]
    assert recommended_version((3, 6, 0)) == (3, 6, 11)


@pytest.mark.parametrize(
    ("version", "machine", "name"),
    [
        ((3, 5, 26), "x86_64", "etcd-v3.5.26-linux-amd64"),
        ((3, 5, 16), "aarch64", "etcd-v3.5.26-linux-arm64"),
        ((3, 6, 16), "x86_64", "etcd-v3.6.16-linux-amd64"),
    ],
)
def test_a_release_without_known_faults_is_downloaded(version: Version, machine: str, name: str) -> None:
    command, directory = release_download(version, machine)
    assert directory == f"./{name}"
    assert f"/{name}.tar.gz" in command


def test_there_is_no_release_for_every_machine() -> None:
    assert release_download((3, 5, 26), "i686") == ("", "")
