"""The table of the live view, made to fit: short titles, hosts as columns or as marks, and folded steps."""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from rich.table import Table
from rich.text import Text

from runbook.base.text import printable
from runbook.operate.view.progress.rows import Mark, StepRow
from runbook.plan.custom_step import LOCAL
from runbook.plan.states import FINISHED, StepState

STYLES = {
    Mark.NONE: "",
    Mark.WAITING: "dim",
    Mark.ACTING: "bold yellow",
    Mark.DONE: "green",
    Mark.NO: "bold red",
    Mark.UNKNOWN: "bold magenta",
    Mark.UNDONE: "cyan",
    Mark.ABSENT: "dim",
}
TITLE_WIDTH = 38
"""Width of the longest title, in characters."""
FIXED_WIDTH = 2 + 10 + 2 * 2
"""Width of the number, the time and the gaps, in characters."""
MAX_MARKED_HOSTS = 7
"""Maximum number of hosts that have a mark each, if there is no room for a column per host. More are counted."""


@dataclass(frozen=True)
class FoldedSteps:
    """Steps that share one line, and what they have in common."""

    rows: tuple[StepRow, ...]
    state_text: str

    @property
    def title(self) -> str:
        """The first and the last step, by number."""
        return f"steps {self.rows[0].number}–{self.rows[-1].number} {self.state_text}"

    def mark(self, host: str) -> Mark:
        """Return the host's mark, if it is the same for all steps."""
        marks = {row.marks[host] for row in self.rows if host in row.marks}
        return marks.pop() if len(marks) == 1 else Mark.NONE


def fold_steps(rows: Sequence[StepRow], room: int, *, over: bool = False) -> list[StepRow | FoldedSteps]:
    """Return at most ``room`` lines, if possible: steps that are over share one, then those that come later.

    The current step always has its own line. Once the run is ``over``, the steps that never started share one too.
    """
    focus = _find_current_index(rows)
    current = [row for row in rows[focus : focus + 1] if not (over and row.state == StepState.PENDING)]
    before = list(rows[:focus])
    after = list(rows[focus + len(current) :])
    is_undoing = bool(current) and current[0].state == StepState.UNDOING
    hidden = {"before": 0, "after": len(after) if over else 0}
    sizes = {"before": len(before), "after": len(after)}
    folding_order = ("after", "before") if is_undoing else ("before", "after")
    for part in folding_order:
        excess = len(rows) - sum(max(0, count - 1) for count in hidden.values()) - room
        if excess > 0:
            hidden[part] = min(sizes[part], max(hidden[part], excess + 1))
    top = hidden["before"]
    end = len(after) - hidden["after"]
    return [
        *_fold_into_one(before[:top]),
        *before[top:],
        *current,
        *after[:end],
        *_fold_into_one(after[end:]),
    ]


def _find_current_index(rows: Sequence[StepRow]) -> int:
    """Return the index of the step under way, or else of the first that is not over; the length if all are."""
    for index, row in enumerate(rows):
        if row.state in (StepState.ACTING, StepState.UNDOING):
            return index
    for index, row in enumerate(rows):
        if row.state not in (*FINISHED, StepState.UNDONE):
            return index
    return len(rows)


def _fold_into_one(rows: Sequence[StepRow]) -> list[StepRow | FoldedSteps]:
    """Return one line for these steps; a single one keeps its own."""
    if len(rows) < 2:
        return list(rows)
    states = {row.state for row in rows}
    if states <= set(FINISHED):
        state_text = "done"
    elif StepState.UNDONE in states:
        state_text = "undone" if states == {StepState.UNDONE} else "undone or never started"
    else:
        state_text = "not started"
    return [FoldedSteps(tuple(rows), state_text)]


def build_table(
    lines: Sequence[StepRow | FoldedSteps], run: str, hosts: Sequence[str], width: int, time: Callable[[StepRow], str]
) -> Table:
    """Return the steps with a mark for each host. ``time`` returns how long a step has taken."""
    if LOCAL not in hosts and any(map(_runs_here, lines)):
        hosts = [*hosts, LOCAL]
    names_width = sum(max(len(host), 1) + 2 for host in hosts)
    has_column_per_host = width - names_width - FIXED_WIDTH >= TITLE_WIDTH
    has_mark_per_host = not has_column_per_host and len(hosts) <= MAX_MARKED_HOSTS
    if has_column_per_host:
        hosts_width = names_width
        headings = hosts
    elif has_mark_per_host:
        hosts_width = 2 + len(hosts)
        headings = [""]
    else:
        hosts_width = 20
        headings = ["hosts"]
    title_width = max(10, width - FIXED_WIDTH - hosts_width)

    grid = Table(box=None, pad_edge=False, header_style="bold", expand=False)
    grid.add_column("", justify="right", no_wrap=True, min_width=2)
    min_width = min(title_width, TITLE_WIDTH)
    grid.add_column(Text(printable(run)), no_wrap=True, overflow="ellipsis", min_width=min_width, max_width=title_width)
    for heading in headings:
        grid.add_column(Text(printable(heading)), justify="center" if has_column_per_host else "left", no_wrap=True)
    grid.add_column("time", justify="right", no_wrap=True, min_width=8)
    for line in lines:
        marks = [
            line.mark(host) if isinstance(line, FoldedSteps) else line.marks.get(host, Mark.NONE) for host in hosts
        ]
        cells = [Text(str(mark), style=STYLES[mark]) for mark in marks]
        if not has_column_per_host:
            cells = [Text.assemble(*cells) if has_mark_per_host else _count_marks(marks)]
        _add_row(grid, line, cells, time)
    return grid


def _add_row(
    grid: Table, line: StepRow | FoldedSteps, host_cells: Sequence[Text], time: Callable[[StepRow], str]
) -> None:
    if isinstance(line, FoldedSteps):
        grid.add_row("", Text(line.title, style="dim"), *host_cells, "")
        return
    style = "bold" if line.state in (StepState.ACTING, StepState.UNDOING) else ""
    took = "skipped" if line.was_skipped else time(line)
    grid.add_row(str(line.number), Text(line.title, style=style), *host_cells, Text(took))


def _runs_here(line: StepRow | FoldedSteps) -> bool:
    rows = line.rows if isinstance(line, FoldedSteps) else (line,)
    return any(LOCAL in row.marks for row in rows)


def _count_marks(marks: Sequence[Mark]) -> Text:
    """Return the number of hosts with each mark."""
    text = Text()
    for mark, count in Counter(mark for mark in marks if mark is not Mark.NONE).items():
        text.append(f"{mark}{count} ", style=STYLES[mark])
    return text
