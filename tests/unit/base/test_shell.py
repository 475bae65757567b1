"""Shell scripts are loaded complete, or not at all."""

from __future__ import annotations

from importlib import import_module
from pathlib import Path

import pytest

from runbook.base.shell import Script, load
from tests.support.golden import golden


def loaded(directory: Path, text: str) -> Script:
    (directory / "toy.sh").write_text(text)
    return load(str(directory / "__init__.py"), "TOY")


@pytest.mark.parametrize(
    ("text", "sent"),
    [
        ("# For readers.\n# More.\n\nset -eu\n\necho a\n", "\nset -eu\n\necho a\n"),
        ("set -eu\necho a\n", "\nset -eu\necho a\n"),
        ("set -eu\n\necho a\n", "\nset -eu\n\necho a\n"),
        ("# For readers.\necho a\n", "\necho a\n"),
        ("# For readers.\n\n# For hosts.\necho a\n", "\n# For hosts.\necho a\n"),
    ],
)
def test_only_the_comment_at_the_top_is_removed(tmp_path: Path, text: str, sent: str) -> None:
    assert loaded(tmp_path, text) == sent


@pytest.mark.parametrize("text", ["", "\n\n", "# For readers.\n", "# For readers.\n\n  # More.\n"])
def test_a_script_without_a_command_is_refused(tmp_path: Path, text: str) -> None:
    with pytest.raises(ValueError, match=r"toy\.sh"):
        loaded(tmp_path, text)


@pytest.mark.parametrize("package", ["procedures.etcd", "supervisors.static_pods", "diagnose"])
def test_every_script_in_the_folder_is_loaded(package: str) -> None:
    module = import_module(f"runbook.{package}.scripts")
    files = {path.stem.upper() for path in Path(str(module.__file__)).parent.glob("*.sh")}
    assert files
    assert files <= vars(module).keys()


def test_a_script_without_a_line_says_which_line_to_add(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    scripts = import_module("runbook.procedures.etcd.scripts")
    with pytest.raises(AttributeError, match=r"toy\.sh") as caught:
        _ = scripts.TOY
    golden(caught.value)
    monkeypatch.setattr(scripts, "__file__", str(tmp_path / "__init__.py"))
    (tmp_path / "toy.sh").write_text("echo a\n")
    with pytest.raises(AttributeError, match=r'\(__file__, "TOY"\)') as caught:
        _ = scripts.TOY
    golden(caught.value)
