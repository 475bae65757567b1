"""The consent of one command: what its responder has accepted, and the questions that lead there."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace

from runbook.base.clock import uptime
from runbook.base.errors import UsageError
from runbook.base.layout import Screen
from runbook.base.text import visible
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice.findings import blocking_groups
from runbook.operate.consent.rule import Action, Decision, Responder, decide
from runbook.plan.finding import Finding
from runbook.plan.stakes import Stakes, Worsening

WAIT_SECONDS = 300
"""The answer to a prompt that has stood for so long follows a wait."""
MORE_AT_STAKE = "More is at stake than you have accepted."


def name_cluster_and_run(history: RunHistory) -> str:
    """Return the line with which a question about an existing run says what it would change."""
    return f"Cluster {history.header.get('plan', '')}, run {history.run_id}"


@dataclass(frozen=True)
class Assessment:
    """The stakes as the hosts have just shown them, the findings behind them, and the text of a prompt about them."""

    stakes: Stakes
    findings: Sequence[Finding] = ()
    question: Callable[[], str] = str
    objects: Mapping[str, object] = frozendict()
    """For a rollback: the fields of the journal's line that name what it changes. A restore has a finding for that."""


@dataclass
class Consent:
    """``ask`` is set on a terminal without ``--yes``, and raises if the person declines."""

    ask: Callable[[str], None] | None = None
    yes: bool = False
    accepted: Stakes | None = None
    has_waited: bool = True
    """Whether a wait lies between the accepted stakes and now. It does for all that a journal has recorded."""
    shown: Sequence[Finding] = ()
    """The findings behind the last prompt."""
    latest: Assessment | None = None
    """One that was made after the last answer, so that the engine needs none of its own."""
    declined: UsageError | None = None
    """The answer to a further question, for which a new run is undone."""
    answer_count: int = 0
    """How many questions of this command a person has confirmed."""

    @property
    def responder(self) -> Responder:
        """Who stands behind the command."""
        if self.yes:
            return Responder.YES
        return Responder.PERSON if self.ask else Responder.SCRIPT

    def decide(self, stakes: Stakes) -> Decision:
        """Apply the rule. Without a record, a script accepts what it finds, and a person has accepted nothing."""
        accepted = self.accepted or (Stakes() if self.ask else replace(stakes, revivals=0))
        return decide(accepted, stakes, self.responder, after_wait=self.has_waited)

    def accept(self, stakes: Stakes) -> None:
        """Add these stakes to the accepted ones."""
        self.accepted = stakes.merged_with(self.accepted or Stakes())
        self.has_waited = False

    def request(self, assessment: Assessment, worsenings: Sequence[Worsening] = ()) -> None:
        """Ask the person. With ``worsenings``, it is a further question."""
        lines = [assessment.question()]
        if worsenings:
            # What has changed comes last, because the beginning may have left the screen.
            changes = " ".join(change.short_text or change.text for change in worsenings)
            lines = [MORE_AT_STAKE, "", *lines, "", *Screen.current().wrap(changes)]
        self.put_question(visible("\n".join(lines)), assessment.findings)
        self.accepted = assessment.stakes.merged_with(self.accepted or Stakes())

    def put_question(self, question: str, findings: Sequence[Finding]) -> None:
        """Ask the person a question that shows these findings, and note whether the answer follows a wait."""
        if not self.ask:
            raise AssertionError("nobody can be asked")
        asked_at = uptime()
        self.ask(question)
        self.answer_count += 1
        self.shown = findings
        self.has_waited = uptime() - asked_at >= WAIT_SECONDS

    def ask_until_covered(self, assess: Callable[[], Assessment]) -> None:
        """Ask if the rule says so, and look again after each answer. The engine deals with a finding that blocks."""
        while True:
            self.latest = assess()
            decision = self.decide(self.latest.stakes)
            if decision.action is not Action.ASK or blocking_groups(self.latest.findings):
                return
            self.request(self.latest, decision.worsenings)
