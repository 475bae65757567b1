"""The documents are true: generated pages match the program, links lead somewhere, and commands can be typed."""

from __future__ import annotations

import importlib.util
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from runbook.cli.main import cli
from runbook.planfile import load as planfile
from tools import docs

ROOT = Path(__file__).parents[2]
DOCUMENTS = sorted([*ROOT.glob("*.md"), *(ROOT / "docs").rglob("*.md")])
NAMES = [str(path.relative_to(ROOT)) for path in DOCUMENTS]
LINK = re.compile(r"\]\(([^)\s]+)\)")
CODE = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
ENDS = {"|", "&&", ">", ";"}
"""Words that end a command line of ours."""


def anchors(path: Path) -> set[str]:
    """The anchors that GitHub makes of a page's headings."""
    found: set[str] = set()
    for heading in re.findall(r"^#+ (.+)$", CODE.sub("", path.read_text(encoding="utf-8")), re.MULTILINE):
        text = re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", heading).strip().lower()
        found.add(re.sub(r"[^\w\- ]", "", text).replace(" ", "-"))
    return found


def lines(text: str) -> Iterator[str]:
    """The lines that a code block tells to type, with their continuations."""
    for block in CODE.findall(text):
        for line in block.replace("\\\n", " ").splitlines():
            if line.strip().startswith("$ ") or line.startswith("# "):  # an indented # is a note in runbook's output
                yield line.strip()[2:]


def typed(line: str, program: str) -> list[str] | None:
    """The arguments of the program, where the line calls it; without comment, pipe and redirection."""
    words = shlex.split(line, comments=True)
    at = next((i for i, word in enumerate(words) if word.rpartition("/")[2] == program), None)
    if at is None or any("=" not in word for word in words[:at]):
        return None
    rest = words[at + 1 :]
    return rest[: next((i for i, word in enumerate(rest) if word in ENDS), len(rest))]


def parse(arguments: list[str], *, whole: bool = True) -> None:
    """Parse a command line as the program does. Not ``whole``: only its verbs and the names of its options."""
    command: click.Command = cli
    context = click.Context(cli, info_name="runbook")
    while isinstance(command, click.Group):
        _, arguments, _ = command.make_parser(context).parse_args(list(arguments))
        if not arguments or not re.fullmatch(r"[a-z]+", arguments[0]):
            return  # `runbook --help`, `runbook COMMAND`
        found = command.get_command(context, arguments[0])
        if not found:
            raise click.UsageError(f"no command {arguments[0]}")
        command, context = found, click.Context(found, parent=context, info_name=arguments.pop(0))
    if whole:
        command.make_context(context.info_name, list(arguments), parent=context.parent)
        return
    known = {name for option in command.params for name in (*option.opts, *option.secondary_opts)} | {"--help"}
    if unknown := {word.partition("=")[0] for word in arguments if word.startswith("--")} - known - {"--"}:
        raise click.UsageError(f"no option {unknown}")


@pytest.mark.parametrize("name", [*docs.PAGES, *docs.PARTS])
def test_generated_pages_match_the_program(name: str) -> None:
    assert (docs.FOLDER / name).read_text(encoding="utf-8") == docs.written(name), "run: make docs"


def test_a_part_is_put_between_its_markers() -> None:
    text = "# Before\n<!-- x:begin -->\nold\n<!-- x:end -->\nafter\n"
    new = docs.put_between(text, "x", "new")
    assert new == "# Before\n<!-- x:begin -->\nnew\n<!-- x:end -->\nafter\n"
    assert docs.put_between(new, "x", "new") == new
    for broken in ("no markers", "<!-- x:begin -->", "<!-- x:end -->"):
        with pytest.raises(ValueError, match="x:begin"):
            docs.put_between(broken, "x", "new")


def test_the_reference_has_every_command_and_a_short_summary() -> None:
    found = {context.command_path: docs.summary(context) for context in docs.every_command()}
    assert {"runbook run", "runbook snapshot save", "runbook lab up"} <= set(found)
    assert {path: said for path, said in found.items() if not 10 < len(said) <= 45} == {}


def test_the_manual_names_every_command_and_troff_reads_it() -> None:
    page = docs.FOLDER / "runbook.1"
    text = page.read_text(encoding="utf-8")
    for context in docs.every_command():
        assert f".B {context.command_path}\n".replace("-", r"\-") in text
    if shutil.which("groff"):
        argv = ["groff", "-k", "-ww", "-man", "-Tutf8", str(page)]
        done = subprocess.run(argv, capture_output=True, text=True, check=True)
        assert done.stderr == ""
        assert "--discard-writes" in done.stdout


def test_the_readme_stays_short() -> None:
    assert (ROOT / "README.md").stat().st_size <= 9 * 1024


@pytest.mark.parametrize("name", NAMES)
def test_whole_plans_in_a_page_are_valid(name: str, tmp_path: Path) -> None:
    for block in re.findall(
        r"^```yaml\n(.*?)^```", (ROOT / name).read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL
    ):
        if block.startswith("apiVersion: runbook/"):
            plan = tmp_path / "plan.yaml"
            plan.write_text(block, encoding="utf-8")
            assert not [str(problem) for problem in planfile.validate(plan)]


@pytest.mark.parametrize("name", NAMES)
def test_links_lead_to_a_file_and_a_heading(name: str) -> None:
    path = ROOT / name
    for link in LINK.findall(CODE.sub("", path.read_text(encoding="utf-8"))):
        if "://" in link:
            continue
        file, _, anchor = link.partition("#")
        target = (path.parent / file).resolve() if file else path
        assert target.exists(), link
        assert not anchor or anchor in anchors(target), link


@pytest.mark.parametrize("name", NAMES)
def test_commands_can_be_typed(name: str) -> None:
    text = (ROOT / name).read_text(encoding="utf-8")
    targets = set(re.findall(r"^([a-z0-9.-]+):", (ROOT / "Makefile").read_text(encoding="utf-8"), re.MULTILINE))
    for line in lines(text):
        if (arguments := typed(line, "runbook")) is not None:
            try:
                parse(arguments)
            except click.UsageError as error:
                if isinstance(error, click.BadParameter) and isinstance(error.__context__, FileNotFoundError):
                    continue  # the example's file
                pytest.fail(f"{line}: {error.message}")
        if arguments := typed(line, "make"):
            assert arguments[0] in targets, line
    for module in re.findall(r"python -m (tests[.\w]*)", text):
        assert importlib.util.find_spec(module), module


@pytest.mark.parametrize("name", NAMES)
def test_commands_within_a_sentence_exist(name: str) -> None:
    text = CODE.sub("", (ROOT / name).read_text(encoding="utf-8"))
    for code in re.findall(r"`(runbook [^`]+)`", text):
        words = code.replace("\\|", "|").replace("…", "").split()[1:]
        try:
            parse(words, whole=False)
        except click.UsageError as error:
            pytest.fail(f"{code}: {error.message}")


@pytest.mark.parametrize(
    "line", ["runbook resum", "runbook run", "runbook run --withot m3 plan.yaml", "runbook lab --name b upp"]
)
def test_a_command_that_cannot_be_typed_is_noticed(line: str) -> None:
    with pytest.raises(click.UsageError):
        parse(typed(line, "runbook") or [])
