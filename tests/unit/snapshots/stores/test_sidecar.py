"""The sidecar: written and read back, a newer program's read too, and everything else refused with its reason."""

import contextlib
import json
import re
from datetime import UTC, datetime
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from runbook import __version__
from runbook.snapshots.stores.sidecar import NoSidecar, Sidecar, StoredFile, is_name, new_name
from tests.support.golden_errors import raises_golden

AT = datetime(2026, 4, 9, 14, 0, tzinfo=UTC)
WHOLE = Sidecar(
    name="prod-eu1-20260409t140000z-3f2a.db.zst.age",
    cluster="prod-eu1",
    at="2026-04-09T14:00:00Z",
    sha256="ab" * 32,
    size=2_000_000_032,
    stored=StoredFile(700_000_000, "cd" * 32, "zstd", ("age1qqq",)),
    revision=12345,
    kinds={"pods": 10, "secrets": 3},
    etcd="3.5.16",
    fingerprints={"etcd/ca.crt": "ef" * 32},
)


def test_what_is_written_is_read_back() -> None:
    assert Sidecar.from_json(WHOLE.to_json()) == WHOLE
    assert WHOLE.taken_at == AT


def test_a_newer_programs_keys_are_passed_over() -> None:
    value = json.loads(WHOLE.to_json()) | {"flavour": "x"}
    value["stored"]["cold"] = True
    assert Sidecar.from_json(json.dumps(value)) == WHOLE


def changed(**keys: Any) -> str:
    return json.dumps({k: v for k, v in (json.loads(WHOLE.to_json()) | keys).items() if v is not None})


@pytest.mark.parametrize(
    "text",
    [
        pytest.param("", id="not JSON"),
        pytest.param("[]", id="a list"),
        pytest.param('{"kind": "Other"}', id="kind"),
        pytest.param(changed(apiVersion="runbook/v9"), id="apiVersion"),
        pytest.param(changed(stored=None), id="stored is missing"),
        pytest.param(changed(stored={"size": 1}), id="missing keys: stored.sha256"),
        pytest.param(changed(stored={"size": 1, "sha256": "no"}), id="stored.sha256 is 'no'"),
        pytest.param(changed(stored={"size": 1, "sha256": "ab" * 32, "compressed": "lzma"}), id="compressed"),
        pytest.param(changed(sha256=None), id="missing keys: sha256"),
        pytest.param(changed(size=-1), id="size is -1"),
        pytest.param(changed(size=10**400), id="size is 1000"),
        pytest.param(changed(size=True), id="size is True"),
        pytest.param(changed(at="2026-04-09T14:00:00"), id="at"),
        pytest.param(changed(name="../../etc/passwd"), id="name"),
        pytest.param(changed(kinds={"pods": "many"}), id="kinds"),
        pytest.param(changed(verified="yes"), id="verified"),
    ],
)
def test_an_invalid_sidecar_is_refused_with_the_reason(text: str) -> None:
    with raises_golden(NoSidecar, mask=re.escape(__version__)):
        Sidecar.from_json(text)


@given(
    st.recursive(
        st.none() | st.booleans() | st.integers() | st.text(), lambda x: st.lists(x) | st.dictionaries(st.text(), x)
    )
)
def test_any_json_is_read_or_refused(value: object) -> None:
    for text in (json.dumps(value), changed(stored=value), changed(kinds=value)):
        with contextlib.suppress(NoSidecar):
            assert Sidecar.from_json(text).name == WHOLE.name


@pytest.mark.parametrize(
    ("compressed", "encrypted", "ends"),
    [(True, True, ".db.zst.age"), (True, False, ".db.zst"), (False, True, ".db.age"), (False, False, ".db")],
)
def test_a_new_name_has_the_cluster_the_time_and_the_right_extension(
    compressed: bool, encrypted: bool, ends: str
) -> None:
    made = new_name("prod-eu1", AT, compressed=compressed, encrypted=encrypted)
    assert re.fullmatch(r"prod-eu1-20260409t140000z-[0-9a-f]{4}" + re.escape(ends), made)
    assert is_name(made)


@pytest.mark.parametrize(
    "text",
    [
        "",
        "x.db",
        "a-20260409t140000z.db",
        "-20260409t140000z-3f2a.db",
        "b/a-20260409t140000z-3f2a.db",
        "a-20260409t140000z-3f2a.db.part",
        "a-20260409t140000z-3f2a.db.json",
    ],
)
def test_the_file_names_of_other_tools_are_not_taken_for_snapshot_names(text: str) -> None:
    assert not is_name(text)
