"""Shell scripts are loaded complete, or not at all."""

import ast
from importlib import import_module
from pathlib import Path

import pytest

import runbook
from runbook.base.shell import Script, load, load_folder


def loaded(directory: Path, text: str) -> Script:
    (directory / "toy.sh").write_text(text)
    return load(str(directory / "__init__.py"), "TOY")


@pytest.mark.parametrize(
    ("text", "sent"),
    [
        ("# Prints\n# a.\n#\n# More.\n\nset -eu\n\necho a\n", "\n# toy.sh: Prints a.\nset -eu\n\necho a\n"),
        ("set -eu\necho a\n", "\nset -eu\necho a\n"),
        ("set -eu\n\necho a\n", "\nset -eu\n\necho a\n"),
        ("# Prints a.\n# shellcheck disable=SC2086\necho a\n", "\n# toy.sh: Prints a.\necho a\n"),
        ("# Prints a.\n\n# For hosts.\necho a\n", "\n# toy.sh: Prints a.\n# For hosts.\necho a\n"),
        (
            '# Greets.\n: from words.sh "${name-}" greet\n: for next.sh "${greeted-}"\n\ngreet\n',
            "\n# toy.sh: Greets.\n# From words.sh: $name, greet\ngreet\n",
        ),
    ],
)
def test_of_the_header_only_the_sentence_and_the_imports_are_sent(tmp_path: Path, text: str, sent: str) -> None:
    assert loaded(tmp_path, text) == sent


def test_the_summary_leaves_out_the_files_that_only_define_functions(tmp_path: Path) -> None:
    script = loaded(tmp_path, "# Saves a file.\n\ncommit_file ./part ./file\n")
    assert "# commit_file.sh: Defines " in script
    assert script.summary == "Saves a file."


@pytest.mark.parametrize("text", ["", "\n\n", "# For readers.\n", "# For readers.\n\n  # More.\n"])
def test_a_script_without_a_command_is_refused(tmp_path: Path, text: str) -> None:
    with pytest.raises(ValueError, match=r"toy\.sh"):
        loaded(tmp_path, text)


def test_a_folder_is_read_at_once_and_names_a_missing_file(tmp_path: Path) -> None:
    (tmp_path / "toy.sh").write_text("greet\n")
    named = load_folder(str(tmp_path / "__init__.py"), "repair.", "greet() { :; }")
    (tmp_path / "toy.sh").unlink()
    assert (named("TOY").name, named("TOY")) == ("repair.TOY", "greet() { :; }\ngreet\n")
    with pytest.raises(AttributeError, match=r"other\.sh"):
        named("OTHER")


def scripts_named_in(source: str) -> set[tuple[str, str]]:
    nodes = list(ast.walk(ast.parse(source)))
    folders = {
        name.asname or name.name: f"{node.module}.{name.name}"
        for node in nodes
        if isinstance(node, ast.ImportFrom)
        for name in node.names
        if name.name.endswith("scripts")
    }
    return {
        (folders[node.value.id], node.attr)
        for node in nodes
        if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id in folders
    }


def test_every_script_that_the_code_names_exists() -> None:
    """The type checker accepts any name in a module with ``__getattr__``."""
    sources = (path.read_text() for path in Path(runbook.__file__).parent.rglob("*.py"))
    named = {one for source in sources if "scripts" in source for one in scripts_named_in(source)}
    assert ("runbook.restore.scripts", "SWAP") in named
    assert [(folder, name) for folder, name in named if not hasattr(import_module(folder), name)] == []
