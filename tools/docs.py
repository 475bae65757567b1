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
from runbook.procedures.etcd.steps.protect import with_edit_steps
from runbook.runs.journal import JournalDamaged
from runbook.sources.foreign.unpacking import BadArchive, NoSnapshot
from runbook.supervisors.kubeadm.reverting import rules as reverting
from tests.support.check_lists import all_checks
from tools import event_reference, man_page, plan_reference, symptoms_page

HEAD = """\
# The checks

`make docs` generates this page from the classes in `runbook/checks/`.

A check is a read-only test of the hosts or of the source. The checks query all hosts at once. This page lists them in
the same order as `runbook preview --check`. A check has one of three results, for each host or for the whole plan:

- `✓` means that the check has passed.
- `!` is a warning. The restore continues.
- `✗` blocks the run. `run` changes nothing, and ends with exit code 3, or with 6 if another run has locked a host.

Every warning and every blocking result shows what was found and what to do. The run is also blocked if a host stops
answering, or if a check crashes. The name in brackets is the check's ID. [Errors](errors.md) lists all IDs.

## Ranks of warnings

runbook always lists warnings in the order of this table, so the most serious warning comes last. The confirmation
prompt does not show minor warnings, and only says how many there are. You can read them in the dry run, the run's log
and the journal. The JSON output contains every finding, and the `rank` of each warning.

| rank | what the warning is about |
|---|---|
| `minor` | Something that would not change your decision, such as an upgrade that you can do later. |
| `unranked` | Anything that has no other rank. |
| `ignored` | A check would block the run, but you have ignored it. |
| `outside-plan` | A host that is not in the plan may be part of the cluster. |
| `rollback` | A rollback may be impossible. |
| `data` | You would lose data, the source is old or doubtful, or the cluster is healthy and may need no restore. |
| `newer-data` | There may be newer data than the source contains. |
| `other-cluster` | The source and the hosts may belong to different clusters. |

## Ignoring a check

Many checks *predict* whether a step will work, and a prediction can be wrong. To ignore such a check, add
`--ignore-check ID` to `preview`, `run`, `resume` or `rollback`. Repeat the option for each check, because you cannot
ignore all checks at once. If a check is always wrong about your cluster, list it in the restore plan or repair plan:
`spec.ignoreChecks: [{check: ID, reason: TEXT}]`.

- An ignored check still runs. A finding that would have blocked the run becomes a warning that begins with `ignored`.
  You see it at the prompt, and in the journal, the result and the report.
- In JSON, such a warning has the key `ignored`. A blocking finding has the key `ignorable`.
- The check stays ignored for the rest of the run, even after `adopt`. The digest covers the IDs, but not the reasons.
- The dry run warns you if the plan ignores a check that no longer needs to be ignored.
- A *guard* is a check that protects data, or keeps two runs apart. You cannot ignore what a guard has found. Follow
  the guard's advice on this page instead.
- A guard also blocks if one of its commands ends with an error that runbook does not recognise. You can ignore the
  guard in that one case, for example if the error only means that the server is down. You cannot ignore a command that
  has crashed or timed out.
- If you name an unknown ID, or a guard without that exception, such as `locks` or `snapshot-whole`, the command ends
  with exit code 2.
- Some checks make predictions and also act as a guard. If you ignore such a check, only its predictions are ignored.
- If all findings that block a run can be ignored, the error message prints the command with `--ignore-check` for you.
  That command keeps your other options, except `--yes` and `--approve`.
- You can ignore a check that has crashed, unless it is a guard. You can never ignore a host that does not answer, or
  the test with which a step confirms that it has worked.
- You cannot ignore the final checks after a restore. They block nothing, because all steps have run by then. If one of
  them is wrong, close the run with `runbook finish --accept`.
"""
GROUPS = {
    "preflight": "Before the restore: in `preview --check`, and at the start of every `run`",
    "prepared": "After the preparations, before the outage",
    "verify": "After the restore: repeated until they pass or time out",
    "fresh-hosts": "Before a restore on new machines",
    "repair": "Before a repair",
    "revert": "Before manifests are reverted",
    "repaired": "After a repair: repeated until they pass or time out",
    "undelete": "Before an undelete or a revert",
    "undeleted": "After an undelete or a revert",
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
            parts.append(f"These checks are described above, and run here too: {', '.join(repeated)}.\n")
        parts += [_section(check) for check in all_checks(group) if check.id() not in described]
        described |= {check.id() for check in all_checks(group)}
    return "\n".join(parts)


def _section(check: Check) -> str:
    more = " ".join((inspect.getdoc(type(check)) or "").partition(PARAGRAPH)[2].split())
    purpose = f"- **{check.title()}** [`{check.reference()}`]: {SAYS[check.severity]}. {more}"
    lines = [purpose.rstrip(), f"*What to do if it fails:* {check.advice}"]
    if check.if_ignored:
        label = "You can ignore its predictions" if check.guards else "You can ignore this check"
        lines.append(f"*{label}.* If the check is right, {check.if_ignored}.")
    if check.guards:
        label = "You cannot ignore its other findings" if check.if_ignored else "You cannot ignore this check"
        lines.append(f"*{label}.* Without the check, {check.guards}.")
    return "\n  ".join(lines)


ERRORS_HEAD = """\
# Errors

Every error has an ID. You find it in the line `Reference:` of the error message, and under the key `reference` in
JSON. Search this page for that ID. The IDs stay the same between releases, but the wording of a message may change.
`make docs` generates this page.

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

Each finding of a check has one of these IDs. `runbook preview --check` shows the ID in brackets, and JSON has it under
the key `reference`. [The checks](checks.md) describes each check in more detail.

| reference | severity | what is checked | what to do |
|---|---|---|---|
"""


WEBHOOKS_HEAD = """
## Webhooks

These IDs say why a webhook in `spec.notify` does not receive an event. They appear in the warnings of
`runbook validate` and `runbook preview --check`. They also appear in the journal, as the `reason` of an `undelivered`
event.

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
    kinds["SnapshotUnavailable"] = Refused.code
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
    procedure = with_edit_steps(registry.RESTORE)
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
