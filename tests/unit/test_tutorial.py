"""How the tutorial is read, compared and recorded. tests/integration/demo/test_tutorial.py types it."""

import re
import subprocess
from xml.dom import minidom

import pytest

from runbook.lab.demo.hosts import SERVICE_PORTS, SSH_PORT, PlainHost
from runbook.lab.demo.story import plan_text
from tests.integration.tutorial import page, picture, wording
from tests.integration.tutorial.shell import COLUMNS, LINES
from tools.docs import FOLDER

PAGE = """\
```console
$ one \\
    --more
$ two
old
```

<!-- answer: yes, interrupt: Step -->
```console
```
"""
SHOWN = "2 purple cats were seen in 3.1 s\nthe green dog sleeps on m1\nthe blue bird sings\nthe red fox runs\n"


def test_a_page_is_parsed_into_commands_answers_and_output():
    found = [(move.command, move.answer, move.interrupt, move.shown) for move in page.moves(PAGE)]
    assert found == [("one \\\n    --more", "", "", ""), ("two", "", "", "old\n"), ("", "yes", "Step", "")]


def test_recording_replaces_only_the_output():
    new = page.recorded(PAGE, [["a"], [], ["b", "", "c"]])
    assert [move.shown for move in page.moves(new)] == ["a\n", "", "b\n\nc\n"]
    assert page.recorded(new, [[], ["old"], []]) == PAGE


def test_long_output_is_cut_at_a_line_that_is_not_indented():
    end = ["verdict", *["  cause"] * (page.MOST - 2)]
    assert page.excerpt(["head", "  one", "  two", *end]).splitlines() == ["…", *end]


def test_a_block_may_show_only_the_first_lines_of_its_output():
    block = "<!-- first: 3 -->\n```console\n$ one\n{}```"
    assert page.recorded(block.format(""), [["a", "", "b", "", "c"]]) == block.format("a\n\nb\n…\n")


def test_a_scene_precedes_a_block_and_an_exit_code_ends_it():
    found = page.moves("<!-- given: shop, exit: 2 -->\n```console\n$ one\n$ two\nerror\n```")
    assert [(move.given, move.exit) for move in found] == [("shop", 0), ("", 2)]


def test_only_a_named_file_is_saved_and_recording_keeps_it():
    text = "```yaml\na: 1\n```\n<!-- file: b.yaml -->\n```yaml\nb: 2\n```\n```sh\nthree\n```\n"
    assert [move.command for move in page.moves(text)] == ["cat > b.yaml <<'END'\nb: 2\nEND"]
    assert page.recorded(text, [[]]) == text


def test_the_live_view_is_left_out():
    assert page.excerpt(["+00:01 began", " 9  Swap    ✓   ✓", "10  Start   ·   ·", "Error"]) == "…\nError\n"


def test_numbers_plurals_wrapping_and_further_lines_do_not_outdate_a_page():
    printed = "1 purple cat was\n  seen in 2 min 7 s\nm3 is slow\nthe green dog sleeps on m2\n"
    assert wording.outdated(SHOWN, f"{printed}the blue bird sings\nthe red fox runs") == []


@pytest.mark.slow
def test_a_changed_word_makes_a_page_outdated():
    assert wording.outdated(SHOWN, SHOWN.replace("sings", "flies")) == ["the blue bird sings"]


def test_a_sentence_of_the_program_may_be_missing_unless_most_are():
    sometimes = "the lab needs root\n"
    assert wording.outdated(SHOWN + sometimes, SHOWN) == []
    assert wording.outdated(sometimes, SHOWN) == ["the lab needs root"]


def test_the_picture_has_the_last_complete_frame_as_text():
    frames = picture.REDRAW.join(["first", "\x1b[31m<b>&\x1b[0m second", "thi"])
    drawn = picture.svg(picture.last_frame(frames))
    assert minidom.parseString(drawn).getElementsByTagName("b") == []  # noqa: S318 - our own text
    assert picture.text(drawn).split() == ["<b>&", "second"]
    assert picture.COLOURS["red"] in drawn


def test_the_plan_fits_a_screen_as_the_tutorial_shows_it(tmp_path):
    ports = dict.fromkeys((SSH_PORT, *SERVICE_PORTS), 20001)
    hosts = [PlainHost(f"m{number}", f"127.100.100.1{number}", tmp_path, ports) for number in (1, 2, 3)]
    (tmp_path / "plan.yaml").write_text(plan_text(hosts))
    (command,) = re.findall(r"```sh\n(.*)\n```", (FOLDER / "tutorial.md").read_text(encoding="utf-8"))
    shown = subprocess.check_output(["sh", "-c", command], cwd=tmp_path, text=True)
    assert shown.count("peerURLs") == len(hosts)
    assert len(shown.splitlines()) < LINES
    assert max(map(len, shown.splitlines())) <= COLUMNS
