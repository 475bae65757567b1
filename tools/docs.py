"""The generated pages of ``docs/``: ``python -m tools.docs`` writes them, and tests compare them with the program.

The checks and the errors have a page each. The commands, the steps and the states are parts of a page, between markers.
"""

from __future__ import annotations

import ast
import functools
import inspect
from collections.abc import Callable, Iterator
from pathlib import Path

import click

import runbook
from runbook.base.errors import Halted, NotFound, Refused, RunbookError, TerminalClosed, UsageError
from runbook.base.references import references as errors
from runbook.cli.lazy_group import LazyGroup
from runbook.cli.main import cli
from runbook.engine.lifecycle import RUN_TRANSITIONS, STEP_TRANSITIONS, Transition
from runbook.guidance.approved_plan import PlanMissing
from runbook.model import webhook
from runbook.model.check import Check
from runbook.model.check_ids import LOCAL_FILES, LOCAL_FILES_TITLE
from runbook.model.finding import Severity, reference_of_check
from runbook.model.run_status import Trigger
from runbook.model.trouble import MEANINGS
from runbook.operate.adopt.journal_choice import HostsContradict
from runbook.procedures import registry
from runbook.runs.journal import JournalDamaged
from runbook.sources.foreign.unpacking import BadArchive, NoSnapshot
from runbook.supervisors.kubeadm.reverting import rules as reverting
from tests.support.check_lists import all_checks
from tools import event_reference, man_page, plan_reference, symptoms_page

HEAD = """\
# The checks

Generated from the classes in `runbook/checks/` by `make docs`; a test keeps it in step.

All checks are read-only. They query all hosts at once, and appear in the order of `runbook preview --check`.
The result of a check, for each host or for the whole plan:

- `✓` passed;
- `!` a warning: the restore continues;
- `✗` blocking: `run` ends with exit code 3 and changes nothing, or with 6 if another run has locked a host.

Every warning and every blocking result shows what was found and what to do. A host that stops answering blocks, and so
does a check that fails itself. The name in brackets is the check's reference; [errors.md](errors.md) lists all of them.

## Ranks of warnings

The prompt of `run`, the dry run, a refusal and the run's log list warnings in this order, so the gravest comes last.
The prompt only counts the minor ones. `preview --check`, the run's log and its journal have them.
JSON has every finding, and a warning's `rank`.

| rank | the warning says |
|---|---|
| `minor` | nothing that could change your answer, such as an upgrade for later |
| `unranked` | anything else |
| `ignored` | that an ignored check would block |
| `outside-plan` | that a host which is not in the plan may take part in the cluster |
| `rollback` | that there may be no way back |
| `data` | that data is lost, old or in doubt, or that the cluster is healthy |
| `newer-data` | that newer data than the source's may exist |
| `other-cluster` | that the source and the hosts may be of different clusters |

## Ignoring a check

A check that *predicts* whether something will work can be wrong. Pass it with `--ignore-check ID` on `preview`, `run`,
`resume` or `rollback`, once for each check. If it is always wrong about a cluster, say so in the restore or repair
plan, as `spec.ignoreChecks: [{check: ID, reason: TEXT}]`. There is no `all`.

- The check still runs. What would block becomes a warning that begins with `ignored`, at the prompt, in the journal,
  the result and the report. In JSON, it has `ignored`, and a blocking finding has `ignorable`.
- It holds for the rest of the run, also after `adopt`. The digest covers the IDs, but not the reasons.
- The dry run warns of an entry that is no longer needed.
- A check that *guards* data or exclusive access cannot be ignored. Naming it ends with exit code 2, like an unknown ID.
  Its way out is under *If not*.
- Of a check that does both, only the predictions are ignored. A refusal prints the command with `--ignore-check` if
  that passes all its findings.
- A check that has crashed can be ignored unless it guards. A silent host and a step's own proof never can.
- Nor can the verification, which holds nothing up. If it is wrong, close the run with `runbook finish --accept`.
"""
GROUPS = {
    "preflight": "Before the restore: in `preview --check`, and at the start of every `run`",
    "prepared": "After the preparations, before the outage",
    "verify": "After the restore: repeated until they pass or time out",
    "fresh-hosts": "Before a restore on new machines",
    "repair": "Before a repair",
    "revert": "Before manifests are reverted",
    "repaired": "After a repair: repeated until they pass or time out",
    "undelete": "Before an undelete",
    "undeleted": "After an undelete",
}
SAYS = {
    Severity.BLOCKS: "may block",
    Severity.WARNS: "only warns",
    Severity.LOCKED_BY_OTHER_RUN: "ends with exit code 6",
}
PARAGRAPH = "\n\n"


def page() -> str:
    """The whole text, Markdown."""
    parts = [HEAD]
    described: set[str] = set()
    for group, title in GROUPS.items():
        parts.append(f"\n## {title}\n")
        if repeated := [f"`{check.reference()}`" for check in all_checks(group) if check.id() in described]:
            parts.append(f"As above: {', '.join(repeated)}.\n")
        parts += [_section(check) for check in all_checks(group) if check.id() not in described]
        described |= {check.id() for check in all_checks(group)}
    return "\n".join(parts)


def _section(check: Check) -> str:
    more = " ".join((inspect.getdoc(type(check)) or "").partition(PARAGRAPH)[2].split())
    purpose = f"- **{check.title()}** [`{check.reference()}`]: {SAYS[check.severity]}. {more}"
    lines = [purpose.rstrip(), f"*If not:* {check.advice}"]
    if check.if_ignored:
        label = "Its predictions can be ignored" if check.guards else "Predicts, and can be ignored"
        lines.append(f"*{label}:* If it is right, {check.if_ignored}.")
    if check.guards:
        label = "Its guards cannot" if check.if_ignored else "Guards, and cannot be ignored"
        lines.append(f"*{label}:* Without it, {check.guards}.")
    return "\n  ".join(lines)


ERRORS_HEAD = """\
# Errors

Generated by `make docs`; a test keeps it in step. Every error has one of these ids, in the
line `Reference:` and as `reference` in JSON. The ids stay the same; the words of a message may change.

| reference | exit code | cause | what to do |
|---|---|---|---|
"""


KINDS: list[type[RunbookError]] = [RunbookError, *RunbookError.__subclasses__()]
KINDS += [TerminalClosed, PlanMissing, HostsContradict, JournalDamaged]


def errors_page() -> str:
    """All errors, findings and faults of webhooks, Markdown."""
    codes = references()
    rows = [
        f"| `{name}` | {', '.join(map(str, sorted(codes[name])))} | {cause} | {cure} |"
        for name, (cause, cure) in sorted(errors().items())
    ]
    tables = {ERRORS_HEAD: rows, CHECKS_HEAD: rows_of_checks(), WEBHOOKS_HEAD: rows_of_webhooks()}
    return "".join(head + "\n".join(lines) + "\n" for head, lines in tables.items())


CHECKS_HEAD = """
## Findings of checks

Each finding of a check has one of these ids: in brackets in the table of `runbook preview --check`, and as `reference`
in JSON. [checks.md](checks.md) describes the checks.

| reference | severity | what is checked | what to do |
|---|---|---|---|
"""


WEBHOOKS_HEAD = """
## Webhooks

Why a webhook of `spec.notify` gets no event: in warnings of `runbook validate` and `runbook preview --check`, and as
`reason` in the journal, in lines with the event `undelivered`.

| reference | cause | what to do |
|---|---|---|
"""


def rows_of_webhooks() -> list[str]:
    """A row for each reason."""
    return [f"| `{fault}` | {means} | {do} |" for fault, (means, do) in webhook.MEANINGS.items()]


def rows_of_checks() -> list[str]:
    """A row for each check, and one for the files that must be readable before any host is asked."""
    local = (
        f"| `{reference_of_check(LOCAL_FILES)}` | may block | {LOCAL_FILES_TITLE}. | Correct the path in the plan. |"
    )
    checks = {check.id(): check for group in GROUPS for check in all_checks(group)}.values()
    causes = [f"| `{cause}` | may block | {means} | {do} |" for cause, (means, do) in MEANINGS.items()]
    found = [f"| `{c.reference()}` | {SAYS[c.severity]} | {c.title()}. | {c.advice} |" for c in checks]
    found += [f"| `{name}` | may block | {means} | {do} |" for name, (means, do) in reverting.MEANINGS.items()]
    return [local, found[0], *causes, *found[1:]]


@functools.cache
def references() -> dict[str, set[int]]:
    """The exit codes of each reference, as the program's source raises them."""
    kinds = {kind.__name__: kind.code for kind in (*KINDS, BadArchive, NoSnapshot, NotFound)}
    found: dict[str, set[int]] = {}
    for path in Path(runbook.__file__).parent.rglob("*.py"):
        for node in ast.walk(ast.parse(path.read_text())):
            named = (
                [word.value for word in node.keywords if word.arg == "reference"] if isinstance(node, ast.Call) else []
            )
            for value in named:
                if ast.unparse(value).endswith(("reference", "['reference']")):
                    continue  # passes on another error, which is counted where it is raised
                name = ast.unparse(node.func)  # type: ignore[attr-defined]
                codes = {kinds[name]} if name in kinds else {Refused.code, Halted.code}  # as the hosts answered
                codes = {UsageError.code} if name == "super().__init__" and "planfile" in str(path) else codes
                codes = (
                    {Refused.code}
                    if name == "super().__init__" and {"etcd_files", "members"} & {*path.parts}
                    else codes
                )
                found.setdefault(ast.literal_eval(value), set()).update(codes)
    return found


ORDER = (
    *("init", "validate", "preview", "run", "status", "resume", "rollback"),
    *("adopt", "finish", "report", "runs", "diagnose", "snapshot", "lab"),
)
"""The commands in the order of an incident; new ones follow at the end."""


def commands() -> str:
    """Every command with its options and help text, from click's own definitions."""
    found = ordered()
    parts = ["| command | what it does |", "|---|---|"]
    parts += [f"| [`{c.command_path}`](#{c.command_path.replace(' ', '-')}) | {summary(c)} |" for c in found]
    return "\n".join([*parts, *(line for context in found for line in _reference(context))])


def ordered() -> list[click.Context]:
    """The contexts of all commands, in the order of an incident."""
    return sorted(every_command(), key=lambda context: _place(context.command_path))


def every_command(context: click.Context | None = None) -> Iterator[click.Context]:
    """Yield the context of each command below this one, without groups."""
    context = context or click.Context(cli, info_name="runbook")
    group = context.command
    if not isinstance(group, click.Group):
        yield context
        return
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        assert command, name
        yield from every_command(click.Context(command, parent=context, info_name=name))


def _place(path: str) -> tuple[int, str]:
    verb = path.split()[1]
    return ORDER.index(verb) if verb in ORDER else len(ORDER), path


def summary(context: click.Context) -> str:
    """The line of this command in the list of ``--help``."""
    group = context.parent.command if context.parent else cli
    if isinstance(group, LazyGroup):
        return group.read_summary(str(context.info_name))
    return context.command.get_short_help_str(limit=78).rstrip(".")


def _reference(context: click.Context) -> Iterator[str]:
    command = context.command
    yield from ("", f"### {context.command_path}", "", "```console")
    yield " ".join([context.command_path, *command.collect_usage_pieces(context)])
    if command.epilog:
        yield f"$ {command.epilog.removeprefix('Example: ')}"
    yield "```"
    for paragraph in inspect.cleandoc(command.help or "").split(PARAGRAPH):
        yield from ("", " ".join(paragraph.split()))
    yield from ("", "| option | meaning |", "|---|---|")
    for option in command.params:
        if isinstance(option, click.Option) and (record := option.get_help_record(context)):
            name, text = (" ".join(part.replace("|", "\\|").split()) for part in record)
            yield f"| `{name}` | {text} |"


def steps() -> str:
    """The steps of a restore, from their classes."""
    procedure = registry.RESTORE
    lines = ["| phase | step | undo | ID |", "|---|---|---|---|"]
    lines += [f"| {s.phase.name.lower()} | {s.title()} | {s.undo_short or '–'} | `{s.id()}` |" for s in procedure.steps]
    lines += ["", "A rollback after the API servers have started uses most of these steps again, and also these:", ""]
    lines += [f"- {s.title()} (`{s.id()}`)." for s in procedure.rollback_steps if s not in procedure.steps]
    return "\n".join([*lines, ""])


def drawing() -> str:
    """Both state tables as Mermaid diagrams."""
    out = []
    for name, initial, rows in (("run", "planned", RUN_TRANSITIONS), ("step", "PENDING", STEP_TRANSITIONS)):
        out += [f"**The {name}**", "", "```mermaid", "stateDiagram-v2", f"    [*] --> {_id(initial)}"]
        out += [f"    {_id(r['source'])} --> {_id(r['dest'])}: {_label(r)}" for r in rows]
        out += ["```", ""]
    return "\n".join(out)


def _id(state: str) -> str:
    return state.replace("-", "_")


def _guard(row: Transition) -> str:
    return " and ".join(row["conditions"]).replace("_", " ")


def _label(row: Transition) -> str:
    guard = _guard(row)
    trigger = Trigger(row["trigger"]).name.lower().replace("_", " ")
    return f"{trigger} [{guard}]" if guard else trigger


def put_between(text: str, name: str, part: str) -> str:
    """Replace the text between the two markers of that name. Raises ValueError if a marker is missing."""
    first, last = f"<!-- {name}:begin -->", f"<!-- {name}:end -->"
    head, begin, rest = text.partition(first)
    _, end, tail = rest.partition(last)
    if not begin or not end:
        raise ValueError(f"the lines {first} and {last} are needed")
    return f"{head}{first}\n{part}\n{last}{tail}"


FOLDER = Path(__file__).parents[1] / "docs"
PAGES: dict[str, Callable[[], str]] = {
    "reference/checks.md": page,
    "reference/errors.md": errors_page,
    "reference/events.md": event_reference.page,
    "reference/plan-reference.md": plan_reference.page,
    "reference/symptoms.md": symptoms_page.page,
    "runbook.1": lambda: man_page.page(ordered(), summary),
}
PARTS = {
    "dev/architecture.md": ("lifecycle", drawing),
    "reference/commands.md": ("commands", commands),
    "how-it-works.md": ("steps", steps),
}


def written(name: str) -> str:
    """The text that a page should have now."""
    if name in PAGES:
        return PAGES[name]()
    marker, part = PARTS[name]
    return put_between((FOLDER / name).read_text(encoding="utf-8"), marker, part())


def main() -> None:
    """Write all pages."""
    for name in (*PAGES, *PARTS):
        (FOLDER / name).write_text(written(name), encoding="utf-8")


if __name__ == "__main__":
    main()
