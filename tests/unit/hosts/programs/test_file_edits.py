"""A file is edited on this machine and replaced on its host, with the real shell."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.base.untrusted import from_yaml
from runbook.hosts.programs.commands import script
from runbook.hosts.programs.file_edits import BEGIN_EDIT, END_EDIT, edit_and_check, edit_file
from runbook.plan.step import RunInputs, Target
from runbook.restore.moving.actions import FETCH_CONFIG_MAPS, PATCH_CONFIG_MAPS
from runbook.restore.moving.files import WRITE_FILES
from tests.support.acting import act, run
from tests.support.fake.sessions import plan


@pytest.fixture
def n(tmp_path):
    node = plan().nodes[0]
    (tmp_path / "run").mkdir()
    return Target(plan(), RunInputs("run"), replace(node, paths=replace(node.paths, workspace=str(tmp_path))))


def test_an_edit_keeps_the_mode_the_link_and_a_copy_of_the_original(n, tmp_path):
    (file := tmp_path / "file").write_text("a\n")
    file.chmod(0o640)
    (link := tmp_path / "link").symlink_to(file)
    for change in (str.upper, str.upper, str.strip):
        assert act(edit_file(n, str(link), "", change, keep=f"{n.run_dir}/first")).ok
    assert (file.read_text(), file.stat().st_mode & 0o777, link.is_symlink()) == ("A", 0o640, True)
    assert {path.name: path.read_text() for path in Path(n.run_dir).iterdir()} == {"first": "a\n"}


def test_a_missing_file_is_not_created(n, tmp_path):
    assert act(edit_file(n, str(tmp_path / "file"), "", lambda _: "text")).ok
    assert not (tmp_path / "file").exists()


def test_a_change_by_somebody_else_is_not_overwritten(n, tmp_path):
    (file := tmp_path / "file").write_text("a")
    *before, last = edit_file(n, str(file), "", str.upper)
    assert act(before).ok
    file.write_text("theirs")
    assert (act([last]).code, file.read_text()) == (1, "theirs")


@pytest.mark.parametrize(("content", "change"), [(b"a\xff", str.upper), (b"[", from_yaml)])
def test_a_file_that_cannot_be_read_fails_the_step(n, tmp_path, content, change):
    (file := tmp_path / "file").write_bytes(content)
    assert (act(edit_file(n, str(file), "", change)).code, file.read_bytes()) == (1, content)


@pytest.mark.parametrize("cut_at", [".file.part", "first.part"])
def test_the_undo_of_an_edit_that_was_cut_off_leaves_no_partial_file(n, tmp_path, cut_at):
    (file := tmp_path / "file").write_text("a")
    first = f"{n.run_dir}/first"
    *before, last = edit_file(n, str(file), "", str.upper, keep=first)
    dying = f'mv() {{ case $3 in */{cut_at}) exit 9 ;; esac; command mv "$@"; }}\n{END_EDIT}'
    cut = replace(last, argv=tuple(dying if word == END_EDIT else word for word in last.argv))
    assert act([*before, cut]).code == 9
    assert act(edit_file(n, str(file), "", str.lower, keep=first, only_if=("-e", first))).ok
    assert (file.read_text(), list(tmp_path.rglob("*.part"))) == ("a", [])


@pytest.mark.parametrize(
    ("after", "name", "left"),
    [(1, "old", b""), (1, "old", bytes(3)), (1, "old", b"A"), (1, "old", None), (2, "new", b""), (2, "new", None)],
)
@pytest.mark.parametrize("edit", [edit_file, edit_and_check])
def test_a_working_file_that_a_power_cut_has_lost_fails_the_step(n, tmp_path, edit, after, name, left):
    (file := tmp_path / "file").write_text("Abc")
    actions = edit(n, str(file), "", str.upper)
    assert act(actions[:after]).ok
    (lost := Path(n.run_dir, f"edit.{name}")).unlink()
    if left is not None:
        lost.write_bytes(left)
    assert not act(actions[after : after + 2]).ok
    assert (act(actions).ok, file.read_text()) == (True, "ABC")


def test_working_copies_are_synced_with_their_text(tmp_path):
    (file := tmp_path / "file").write_text("text\n")
    sync = 'sync() { shift 2; for one; do cat "$one" || echo "$one"; done; }'
    copied = run(script(sync + BEGIN_EDIT, str(file), f"{tmp_path}/copy", timeout=9))
    assert copied.out.split() == ["text", f"{tmp_path}/"]
    fetched = run(script(sync + FETCH_CONFIG_MAPS, "0", f"{tmp_path}/maps", "a/b", "sh", "-c", "echo map", timeout=9))
    assert fetched.out.split() == ["map", f"{tmp_path}/maps/", str(tmp_path)]


@pytest.mark.parametrize(("left", "code"), [(b"end\n", 0), (b"", 1), (bytes(4), 1)])
def test_an_empty_list_of_edits_is_treated_as_lost(tmp_path, left, code):
    (tmp_path / "list").write_bytes(left)
    assert run(script(WRITE_FILES, f"{tmp_path}/list", f"{tmp_path}/kept", timeout=9)).code == code


def test_an_empty_file_is_not_taken_for_a_config_map_that_does_not_exist(tmp_path):
    words = ("0", str(tmp_path), "kube-system/kube-proxy")
    patch = script(PATCH_CONFIG_MAPS, *words, "", str(tmp_path), "echo", timeout=9)
    assert run(script(FETCH_CONFIG_MAPS, *words, "true", timeout=9)).ok
    assert (run(patch).code, run(patch).out) == (0, "")
    (tmp_path / "kube-proxy").write_text("")
    assert run(patch).code == 1
