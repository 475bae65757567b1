"""What whoever pushes a snapshot says of where it is from."""

from pathlib import Path

import pytest

from runbook.backup.origin import SnapshotOrigin, read_origin
from runbook.base.errors import UsageError
from runbook.lab.pki import Authority
from tests.support.golden import golden


def test_the_origin_has_the_member_the_version_and_the_fingerprints_of_existing_cas(tmp_path: Path) -> None:
    (tmp_path / "etcd").mkdir()
    (tmp_path / "etcd" / "ca.crt").write_text(pem := Authority("etcd-ca").crt.decode())
    told: list[str] = []
    found = read_origin("m1", "3.5.21", tmp_path, told.append)
    assert (found.member, found.etcd) == ("m1", "3.5.21")
    assert list(found.fingerprints) == ["etcd/ca.crt"]
    assert len(found.fingerprints["etcd/ca.crt"]) == 64
    assert pem not in str(told)
    assert told == []


def test_the_origin_is_empty_without_any_input() -> None:
    assert read_origin("", "", None, lambda _: None) == SnapshotOrigin()


@pytest.mark.parametrize(("member", "etcd"), [("a b", ""), ("-x", ""), ("", "three"), ("", "3.5"), ("", "3.5.21;")])
def test_an_invalid_member_name_or_etcd_version_is_a_usage_error(member: str, etcd: str) -> None:
    with pytest.raises(UsageError) as caught:
        read_origin(member, etcd, None, lambda _: None)
    assert caught.value.reference == "origin-invalid"
    assert (member or etcd) in caught.value.message


def test_a_ca_that_cannot_be_read_costs_no_backup(tmp_path: Path) -> None:
    told: list[str] = []
    assert read_origin("", "", tmp_path, told.append).fingerprints == {}
    golden(told.pop())
    (tmp_path / "ca.crt").write_text("no certificate")
    (tmp_path / "etcd").mkdir()
    (tmp_path / "etcd" / "ca.crt").mkdir()
    assert read_origin("", "", tmp_path, told.append).fingerprints == {}
    assert len(told) == 2
    assert all("--pki: " in text for text in told)
    golden(told[0], told[1].partition(str(tmp_path))[0])  # the rest quotes a library
