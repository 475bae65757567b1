"""Every shell script follows the conventions in docs/dev/scripts.md."""

import re
import subprocess
from pathlib import Path

import runbook
from runbook.base.shell import HIDDEN_DIRECTORIES
from runbook.plan.hidden_directories import HiddenDirectory

PACKAGE = Path(runbook.__file__).parent
TEXTS = {path.relative_to(PACKAGE).as_posix(): path.read_text() for path in sorted(PACKAGE.rglob("*.sh"))}


def first_paragraph(text):
    paragraph = re.match(r"(# (?!shellcheck ).*\n)*", text)[0]
    return " ".join(line.removeprefix("# ") for line in paragraph.splitlines())


def is_one_sentence_about_what_it_does(paragraph):
    begins_with_a_verb = re.fullmatch(r"(?!Arguments|Functions)(Durably [a-z]+s|[A-Z][a-z]+s)\b.*\.", paragraph)
    return bool(begins_with_a_verb) and not re.search(r"\w\. ", paragraph)


def test_every_script_begins_with_one_sentence_that_says_what_it_does():
    paragraphs = {name: first_paragraph(text) for name, text in TEXTS.items()}
    assert len(paragraphs) > 300
    assert {name: text for name, text in paragraphs.items() if not is_one_sentence_about_what_it_does(text)} == {}


def test_shell_and_python_have_the_names_that_released_versions_left_on_disks():
    variables = "$restoring_name $restored_name $old_name $discarded_name $staging_name $new_wal_name $trash_name"
    script = f'{HIDDEN_DIRECTORIES}name_hidden_directories run\necho "{variables}"'
    in_shell = subprocess.run(["sh", "-euc", script], capture_output=True, text=True, check=True).stdout.split()
    in_both = [".run.restoring", ".run.restored", ".run.old", ".run.discarded", ".run.new"]
    assert in_shell == [*in_both, ".run.wal", ".run.trash"]
    assert [kind.name_for("run") for kind in HiddenDirectory] == [*in_both, ".run.source"]


def test_no_script_spells_the_name_of_a_hidden_directory():
    spelled = re.compile(r"^[^#\n]*/\.(\$\w+|\*)\.(old|restor|discarded|new|trash)", re.MULTILINE)
    assert [name for name, text in TEXTS.items() if spelled.search(text)] == []


def test_no_script_keeps_shellcheck_from_checking_its_variables():
    """A script lists the variables that it shares in its `: from` and `: for` lines instead."""
    for_whole_file = re.compile(r"\A(#.*\n)*# shellcheck disable=\S*SC(2154|2034)")
    assert [name for name, text in TEXTS.items() if for_whole_file.match(text)] == []


def imports_of(text):
    """Yield each name in a script's `: from` lines, together with the texts of the files that may be meant."""
    for source, names in re.findall(r"^: from (\w+\.sh) (.*)", text, re.MULTILINE):
        sources = "".join(other for path, other in TEXTS.items() if path.endswith(f"/{source}"))
        for name in re.findall(r"\w+", names):
            yield name, sources


def test_what_a_script_gets_from_another_file_is_defined_there():
    missing = [
        (path, name)
        for path, text in TEXTS.items()
        for name, source in imports_of(text)
        if not re.search(rf"\b{name}(=|\(\))|read -r .*\b{name}\b", source)
    ]
    assert missing == []


def test_no_function_overwrites_an_argument_of_a_script_that_calls_it():
    """All variables of sh are global."""
    clashes = set()
    for path, text in TEXTS.items():
        arguments = set(re.findall(r"(\w+)=\$\{?\d", text))
        for name, source in imports_of(text):
            first_lines = re.search(rf"^{name}\(\) \{{\n(  \w+=\$\{{?\d.*\n)+", source, re.MULTILINE)
            parameters = re.findall(r"(\w+)=\$\{?\d", first_lines[0]) if first_lines else []
            clashes |= {(path, name, parameter) for parameter in parameters if parameter in arguments}
    assert clashes == set()


def test_no_command_moves_or_removes_a_numbered_argument():
    numbered = re.compile(r"^[^#\n]*\b(mv|rm|rmdir) [^\n]*\$\{?\d.*", re.MULTILINE)
    assert {name: line[0] for name, text in TEXTS.items() if (line := numbered.search(text))} == {}
