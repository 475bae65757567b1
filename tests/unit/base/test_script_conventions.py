"""Every shell script follows the conventions in docs/dev/scripts.md."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import runbook
from runbook.base.shell import HIDDEN_DIRECTORIES
from runbook.model.hidden_directories import HiddenDirectory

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
