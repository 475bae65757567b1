"""The documents are true: generated pages match the program, links lead somewhere, and commands can be typed."""

import importlib.util
import re
import shlex
import shutil
import subprocess
import textwrap
import tomllib
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from runbook.cli.main import cli
from runbook.plan.file import load as planfile
from tests.integration.tutorial import page, scenes
from tests.support.manual_labs import LABS
from tools import docs
from tools.command_reference import every_command, list_options, summary

ROOT = Path(__file__).parents[2]
DOCUMENTS = sorted([*ROOT.glob("*.md"), *(ROOT / "docs").rglob("*.md")])
NAMES = [str(path.relative_to(ROOT)) for path in DOCUMENTS]
LINK = re.compile(r"\]\(([^)\s]+)\)")
CODE = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
ENDS = {"|", "&&", ">", ";"}
"""Words that end a command line of ours."""
MANUAL = (
    "on-call",
    "install",
    "tutorial",
    "backups",
    "repair",
    "undo",
    "restore",
    "resume",
    "other-clusters",
    "drills",
    "how-it-works",
    "security",
)
"""The pages in their order."""
WRITTEN = [name for name in NAMES if name.removeprefix("docs/") not in (*docs.PAGES, "reference/commands.md")]


def read(name: str) -> str:
    return (ROOT / name).read_text(encoding="utf-8")


def find_yaml_blocks(text: str) -> list[str]:
    return re.findall(r"^```yaml\n(.*?)^```", text, re.MULTILINE | re.DOTALL)


def list_problems(plan: str, directory: Path) -> list[str]:
    (directory / "plan.yaml").write_text(plan, encoding="utf-8")
    return [str(problem) for problem in planfile.validate(directory / "plan.yaml")]


def list_anchors(path: Path) -> set[str]:
    """List the anchors that GitHub makes of a page's headings."""
    found: set[str] = set()
    for heading in re.findall(r"^#+ (.+)$", CODE.sub("", path.read_text(encoding="utf-8")), re.MULTILINE):
        text = re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", heading).strip().lower()
        found.add(re.sub(r"[^\w\- ]", "", text).replace(" ", "-"))
    return found


def find_command_lines(text: str) -> Iterator[str]:
    """Yield the lines that a code block tells to type, with their continuations."""
    for block in CODE.findall(text):
        for line in block.replace("\\\n", " ").splitlines():
            if line.strip().startswith("$ "):
                yield line.strip()[2:]
            elif block.lstrip().startswith("```sh\n") and "```" not in line:
                yield line


def find_arguments(line: str, program: str) -> list[str] | None:
    """Return the arguments of the program, where the line calls it; without comment, pipe and redirection."""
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
    found = {context.command_path: summary(context) for context in every_command()}
    assert {"runbook run", "runbook snapshot save", "runbook lab up"} <= set(found)
    assert {path: said for path, said in found.items() if not 10 < len(said) <= 45} == {}


def test_each_command_names_all_its_options_and_each_meaning_is_printed_once() -> None:
    text = read("docs/reference/commands.md").replace("\\|", "|")
    for context in every_command():
        section = text.partition(f"### {context.command_path}\n")[2].partition("\n### ")[0]
        for option in list_options(context):
            assert f"`{option.usage}`" in section or f"`{option.flag}`" in section, context.command_path
            rows = [line for line in text.splitlines() if line.startswith(f"| `{option.usage}` |")]
            assert any(row.endswith(f" {option.meaning} |") for row in rows), option
            assert len(rows) == len(set(rows)), option


def test_the_manual_names_every_command_and_troff_reads_it() -> None:
    path = docs.FOLDER / "runbook.1"
    text = path.read_text(encoding="utf-8")
    for context in every_command():
        assert f".B {context.command_path}\n".replace("-", r"\-") in text
    if shutil.which("groff"):
        argv = ["groff", "-k", "-ww", "-man", "-Tutf8", str(path)]
        done = subprocess.run(argv, capture_output=True, text=True, check=True)
        assert done.stderr == ""
        assert "--discard-writes" in done.stdout


def test_the_readme_lists_the_pages_of_the_manual() -> None:
    assert {path.stem for path in docs.FOLDER.glob("*.md")} == {*MANUAL, "README"}
    assert re.findall(r"^\| \[.*\]\(docs/([a-z-]+)\.md\)", read("README.md"), re.MULTILINE) == list(MANUAL)


def test_the_index_lists_every_installed_page() -> None:
    reference = {f"reference/{path.name}" for path in docs.FOLDER.glob("reference/*.md")}
    links = LINK.findall(read("docs/README.md"))
    assert links[: len(MANUAL)] == [f"{name}.md" for name in MANUAL]
    assert set(links[len(MANUAL) :]) == reference


def test_the_readme_begins_with_commands_that_can_be_pasted() -> None:
    introduction = read("README.md").partition("\n## ")[0]
    assert list(find_command_lines(introduction)) == ["make demo", "make test", "pipx install --python python3.15 ."]


def test_the_readme_restores_and_reverts_with_a_valid_plan(tmp_path: Path) -> None:
    text = read("README.md")
    (plan,) = find_yaml_blocks(text)
    assert not list_problems(plan, tmp_path)
    verbs = [arguments[0] for line in find_command_lines(text) if (arguments := find_arguments(line, "runbook"))]
    assert verbs == ["validate", "preview", "run", "resume", "history", "revert"]


def test_the_readmes_revert_is_the_one_in_the_manual() -> None:
    section = read("README.md").partition("## Undo a bad change")[2].partition("\n## ")[0]
    history, revert = (line.replace("plan.yaml", "restore.yaml") for line in find_command_lines(section))
    assert {history, revert} <= {line.strip() for line in find_command_lines(read("docs/undo.md"))}


def test_the_readmes_dry_run_is_from_the_recorded_manual() -> None:
    (excerpt,) = re.findall(r"```text\n(.*?)```", read("README.md"), re.DOTALL)
    assert set(excerpt.splitlines()) <= set(read("docs/restore.md").splitlines())


@pytest.mark.parametrize("name", [name for name in WRITTEN if name.startswith("docs/") and "/dev/" not in name])
def test_plans_and_their_parts_are_valid(name: str, tmp_path: Path) -> None:
    """A part of a ``spec`` is put into an example."""
    example = "plans/backup.yaml" if name == "docs/backups.md" else "plans/single-node.yaml"
    for block in find_yaml_blocks(read(name)):
        plan = block
        if not block.startswith("apiVersion:"):
            without = re.sub(rf"^  {block.partition(':')[0]}:.*\n(?:    .*\n)*", "", read(example), flags=re.MULTILINE)
            plan = without + textwrap.indent(block, "  ")
        assert not list_problems(plan, tmp_path)


@pytest.mark.parametrize("name", MANUAL)
def test_the_output_in_the_manual_is_recorded(name: str) -> None:
    moves = page.moves(read(f"docs/{name}.md"))
    stories = {f"{name}:{move.story}".removesuffix(":") for move in moves}
    typed = {part for lab in ("tutorial", *LABS) for part in lab.split("+") if part.partition(":")[0] == name}
    assert stories == typed, "tests/lab/cli/test_manual.py must type the page"
    assert not [move for move in moves if (move.answer or move.command.startswith("runbook run")) and not move.shown]
    assert not [move.given for move in moves if move.given and not hasattr(scenes, move.given)]


@pytest.mark.parametrize("place", ["runbook", "plans", "schemas", "tools", "Makefile", "Containerfile", "setup.py"])
def test_pages_that_code_plans_and_schemas_name_exist(place: str) -> None:
    for path in (ROOT / place, *(ROOT / place).rglob("*")):
        if path.is_file() and path.suffix != ".pyc":
            for file, anchor in re.findall(rb"(docs/[\w/-]+\.md)(?:#([\w-]+))?", path.read_bytes()):
                target = ROOT / file.decode()
                assert target.exists(), path
                assert not anchor or anchor.decode() in list_anchors(target), path


def test_a_link_leads_to_every_page() -> None:
    links = [(path, link) for path in DOCUMENTS for link in LINK.findall(path.read_text(encoding="utf-8"))]
    linked = {(path.parent / link.partition("#")[0]).resolve() for path, link in links}
    assert {path.resolve() for path in docs.FOLDER.rglob("*.md")} <= linked


@pytest.mark.parametrize("name", NAMES)
def test_links_lead_to_a_file_and_a_heading(name: str) -> None:
    path = ROOT / name
    for link in LINK.findall(CODE.sub("", path.read_text(encoding="utf-8"))):
        if "://" in link:
            continue
        file, _, anchor = link.partition("#")
        target = (path.parent / file).resolve() if file else path
        assert target.exists(), link
        assert not anchor or anchor in list_anchors(target), link


def test_the_installed_manual_links_only_to_installed_files() -> None:
    """These files keep their relative paths when they are installed, as test_distribution.py shows."""
    data_files = tomllib.loads(read("pyproject.toml"))["tool"]["setuptools"]["data-files"]
    patterns = [pattern for place, group in data_files.items() if place.startswith("share/doc/") for pattern in group]
    installed = {path.resolve() for pattern in patterns for path in ROOT.glob(pattern)}
    targets = installed | {path.parent for path in installed}
    dead_links = [
        f"{path.name}: {link}"
        for path in installed
        if path.suffix == ".md"
        for link in LINK.findall(CODE.sub("", path.read_text(encoding="utf-8")))
        if "://" not in link and (path.parent / (link.partition("#")[0] or path.name)).resolve() not in targets
    ]
    assert (ROOT / "docs/on-call.md").resolve() in installed
    assert dead_links == []


@pytest.mark.parametrize("name", NAMES)
def test_commands_can_be_typed(name: str) -> None:
    text = (ROOT / name).read_text(encoding="utf-8")
    targets = set(re.findall(r"^([a-z0-9.-]+):", (ROOT / "Makefile").read_text(encoding="utf-8"), re.MULTILINE))
    for line in find_command_lines(text):
        filled_in = line.replace("until=TIME", "until=2026-04-09T14:05:00Z").replace("until=REVISION", "until=24")
        if (arguments := find_arguments(filled_in, "runbook")) is not None:
            try:
                parse(arguments)
            except click.UsageError as error:
                if isinstance(error, click.BadParameter) and isinstance(error.__context__, FileNotFoundError):
                    continue  # the example's file
                pytest.fail(f"{line}: {error.message}")
        if arguments := find_arguments(line, "make"):
            assert arguments[0] in targets, line
    for module in re.findall(r"python -m ((?:benchmarks|tests|tools)[.\w]*)", text):
        assert importlib.util.find_spec(module), module


@pytest.mark.parametrize("name", NAMES)
def test_commands_mean_the_same_in_zsh(name: str) -> None:
    """An interactive zsh has no comments, and refuses a URL's question mark as a pattern that matches no file."""
    for line in find_command_lines(read(name)):
        unquoted = re.sub(r"""("[^"`]*"|'[^']*')""", "", line)
        assert not re.search(r"(^|\s)#|`|(?<!\$)\?", unquoted), line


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
    "line",
    [
        pytest.param("runbook resum", id="an unknown command"),
        pytest.param("runbook run", id="a missing argument"),
        pytest.param("runbook run --withot m3 plan.yaml", id="an unknown option"),
        pytest.param("runbook lab --name b upp", id="an unknown subcommand"),
    ],
)
def test_a_command_that_cannot_be_typed_is_noticed(line: str) -> None:
    with pytest.raises(click.UsageError):
        parse(find_arguments(line, "runbook") or [])
