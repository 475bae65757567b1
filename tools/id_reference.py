"""The page with every ID: errors, checks, webhook failures and triage's causes. ``tools/docs.py`` writes it."""

import ast
import functools
import inspect
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import runbook
from runbook.base.errors import Halted, NotFound, Refused, RunbookError, TerminalClosed, UsageError
from runbook.base.references import references as errors
from runbook.control_plane.facts.cause import Cause, Layer
from runbook.control_plane.facts.subjects import catalogue
from runbook.control_plane.supervisors.kubeadm.reverting import rules as reverting
from runbook.engine.runs.journal import JournalDamaged
from runbook.operate.adopt.journal_choice import HostsContradict
from runbook.operate.approved_plan import PlanMissing
from runbook.plan import trouble, webhook
from runbook.plan.check import UNVERIFIED_RESULT, Check
from runbook.plan.check_ids import LOCAL_FILES
from runbook.plan.finding import Severity, reference_of_check
from runbook.snapshots.sources.foreign.unpacking import BadArchive, NoSnapshot
from runbook.triage.decision import WAYS
from tests.support.check_lists import all_checks
from tools.markdown import format_codes, format_table

HEAD = """\
# Errors, checks and symptoms

Search this page for an ID that runbook has printed, or for a message of etcd or Kubernetes. The IDs stay the same
between releases, but the wording of runbook's messages may change. `make docs` generates this page from the program.

| where you saw it | section |
|---|---|
| in the line `Reference:` of an error message | [Errors](#errors) |
| in brackets, in a dry run or at the start of a run | [Checks](#checks) |
| in a warning about a webhook | [Webhooks](#webhooks) |
| in the output of `runbook triage`, of `kubectl`, or in a log | [Symptoms and causes](#symptoms-and-causes) |

In JSON, the ID of an error or of a check's finding is under the key `reference`.
"""
CHECKS = """\
## Checks

A check is a read-only test of the hosts or of the source. The checks query all hosts at once. This page lists them in
the same order as `runbook preview --check`. A check has one of three results, for each host or for the whole plan:

- `✓` means that the check has passed.
- `!` is a warning. The restore continues.
- `✗` blocks the run. `run` changes nothing, and ends with exit code 3, or with 6 if another run has locked a host.

Every warning and every blocking result shows what was found and what to do. The run is also blocked if a host stops
answering, or if a check crashes. The name in brackets is the check's ID.

### Ranks of warnings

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

### Ignoring a check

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
- You cannot ignore the final checks after a restore, a repair, an undelete or a revert. Without them, a cluster that
  does not work would count as verified, and `finish` would remove its old data. They stop no step, because all steps
  have run by then. If one of them is wrong, close the run with `runbook finish --accept`.
"""
OTHER_FINDINGS = """\
### Other findings

A check can also report one of these IDs, which name the cause more exactly. Each of them may block the run.
"""
WEBHOOKS = """\
## Webhooks

These IDs say why a webhook in `spec.notify` does not receive an event. They appear in the warnings of
`runbook validate` and `runbook preview --check`. They also appear in the journal, as the `reason` of an `undelivered`
event.
"""
CAUSES = """\
## Symptoms and causes

One message can have several causes, so look at every row that contains your message. `runbook triage` finds out which
cause it is, quotes the evidence, and names the cause by its ID. A restore fixes a cause only if its
[recovery options](#recovery-options) include `survivor`, `point-in-time` or `snapshot`.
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
LAYERS = {
    Layer.CLIENT: "The client's request",
    Layer.NODES: "Nodes",
    Layer.PODS: "Static pods and units",
    Layer.ETCD: "etcd",
    Layer.KUBELET: "The kubelet and the runtime",
    Layer.CERTIFICATES: "Certificates",
    Layer.HOST: "The host",
}
KINDS: list[type[RunbookError]] = [RunbookError, *RunbookError.__subclasses__()]
KINDS += [TerminalClosed, PlanMissing, HostsContradict, JournalDamaged]


def page() -> str:
    """Return the whole page as Markdown."""
    return "\n".join([HEAD, *_list_errors(), *_list_checks(), *_list_webhook_failures(), *_list_causes()])


def _list_errors() -> Iterator[str]:
    codes = find_exit_codes()
    rows = [
        (f"`{name}`", ", ".join(map(str, sorted(codes[name]))), cause, remedy)
        for name, (cause, remedy) in sorted(errors().items())
    ]
    yield "## Errors\n"
    yield format_table(("ID", "exit code", "cause", "what to do"), rows)


def _list_checks() -> Iterator[str]:
    yield CHECKS
    described: set[str] = set()
    for group, title in GROUPS.items():
        checks = all_checks(group)
        yield f"### {title}\n"
        if repeated := [check.reference() for check in checks if check.id() in described]:
            yield f"These checks are described above, and run here too: {format_codes(repeated)}.\n"
        if entries := [_describe_check(check) for check in checks if check.id() not in described]:
            yield "\n".join(entries) + "\n"
        described |= {check.id() for check in checks}
    meanings = {
        reference_of_check(LOCAL_FILES): (
            "This machine cannot read a key file or a known-hosts file that the plan names.",
            "Correct the path in the plan.",
        ),
        **trouble.MEANINGS,
        **reverting.MEANINGS,
    }
    yield OTHER_FINDINGS
    yield _format_meanings(meanings)


def _describe_check(check: Check) -> str:
    details = " ".join((inspect.getdoc(type(check)) or "").partition("\n\n")[2].split())
    purpose = f"- **{check.title()}** [`{check.reference()}`]: {SAYS[check.severity]}. {details}"
    lines = [purpose.rstrip(), f"*What to do if it fails:* {check.advice}"]
    if check.if_ignored:
        label = "You can ignore its predictions" if check.guards else "You can ignore this check"
        lines.append(f"*{label}.* If the check is right, {check.if_ignored}.")
    if check.guards and check.guards != UNVERIFIED_RESULT:  # the page explains the final checks once
        label = "You cannot ignore its other findings" if check.if_ignored else "You cannot ignore this check"
        lines.append(f"*{label}.* Without the check, {check.guards}.")
    return "\n  ".join(lines)


def _list_webhook_failures() -> Iterator[str]:
    yield WEBHOOKS
    yield _format_meanings(webhook.MEANINGS)


def _format_meanings(meanings: Mapping[Any, tuple[str, str]]) -> str:
    return format_table(("ID", "cause", "what to do"), [(f"`{name}`", *texts) for name, texts in meanings.items()])


def _list_causes() -> Iterator[str]:
    assert set(LAYERS) == set(Layer)
    causes = sorted(catalogue().values(), key=lambda cause: cause.id)
    yield CAUSES
    for layer, heading in LAYERS.items():
        rows = [_describe_cause(cause) for cause in causes if cause.layer is layer]
        yield f"### {heading}\n"
        yield format_table(("ID", "messages", "cause", "remedy", "recovery options"), rows)
    options = [(f"`{way.id}`", way.open_if, way.lost) for way in WAYS.values()]
    yield "## Recovery options\n"
    yield format_table(("ID", "when it is possible", "what you lose"), options)


def _describe_cause(cause: Cause) -> tuple[str, ...]:
    title = cause.title.rstrip(".")
    if not title.startswith("etcd"):
        title = title[0].upper() + title[1:]
    messages = format_codes(cause.symptoms) or "–"
    return f"`{cause.id}`", messages, title, cause.remedy, format_codes(cause.cured_by) or "–"


@functools.cache
def find_exit_codes() -> dict[str, set[int]]:
    """Find the exit codes of each error's ID, by reading where the program's source raises it."""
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
                codes = {UsageError.code} if name == "super().__init__" and path.match("plan/file/*") else codes
                codes = (
                    {Refused.code}
                    if name == "super().__init__" and {"etcd_files", "members"} & {*path.parts}
                    else codes
                )
                found.setdefault(ast.literal_eval(value), set()).update(codes)
    return found
