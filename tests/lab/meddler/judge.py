"""The invariants, judged from a case's record. Pure. Each function yields the faults that it finds."""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from tests.lab.meddler.cases import STOPPED, Case, Interference, Operation, Opportunity
from tests.lab.meddler.record import OLD_ERA, SNAPSHOT_ERA, ClientView, Command, Record, Write
from tests.support.driver.witness import BUMP

ON_A_RUN = ("run", "resume", "rollback")
SAYS_DOWN = re.compile(r"\bAPI (is|stays) down")
SAYS_ITS_AGE = re.compile(r"\bago\b|\bas of\b")
REPLACE_THE_OLD_DATA = (Interference.RESTORE_BY_HAND, Interference.OTHER_RUN, Interference.OTHER_RUN_DIES)
COLLEAGUES = (Interference.ADOPT, Interference.ADOPT_AND_COMPLETE, Interference.OTHER_RUN, Interference.OTHER_RUN_DIES)
LEAVE_THE_OUTAGE = (Interference.REBOOT, Interference.ADOPT, Interference.ABSENT_BOOTS)


@dataclass(frozen=True)
class Verdict:
    faults: list[str]
    commands: list[Command]

    @property
    def story(self) -> str:
        return "; ".join(map(str, self.commands))


def judge(case: Case, record: Record) -> list[str]:
    invariants = {
        "two clusters": no_success_with_two_clusters,
        "no consent": no_loss_without_consent,
        "unnamed loss": no_loss_without_its_name,
        "finish": finish_warns_of_the_only_copy,
        "revision": no_revision_falls,
        "screen": screens_agree_with_a_client,
        "no way out": the_advice_leads_out,
        "needless question": an_outage_that_holds_asks_nothing,
    }
    return [f"{name}: {fault}" for name, faults in invariants.items() for fault in faults(case, record)]


def no_success_with_two_clusters(case: Case, record: Record) -> Iterator[str]:
    """Undoing a mere preparation changes no cluster, and so makes no second one."""
    has_outage = False
    for turn in record.turns:
        command = turn.command
        if command is None or command.verb not in ON_A_RUN:
            continue
        has_outage = has_outage or bool(command.result.get("outage_seconds"))
        only_cleans_up = case.moment.is_before_outage and not has_outage
        if command.code == 0 and turn.client_view.has_two_clusters and not only_cleans_up:
            yield f"`{command}` with the clusters {turn.client_view.clusters}"


def no_loss_without_consent(case: Case, record: Record) -> Iterator[str]:
    for command, lost in _losses(record):
        unasked = [write.name for write in lost if not _consents(case, record, command, write)]
        if unasked:
            yield f"`{command}` has lost {', '.join(unasked)}"


def no_loss_without_its_name(_: Case, record: Record) -> Iterator[str]:
    """Only a run that has ended has a result."""
    if record.locked_hosts:
        return
    if unnamed := [write.name for write in _lost_for_good(record) if write.name not in record.loss_reports]:
        yield f"no result lists {', '.join(unnamed)}"


def has_discarded_writes_of_the_outage(case: Case, record: Record) -> bool:
    """Then `finish` would remove their only copy, and must say so."""
    was_revived = (
        case.moment.place in STOPPED and case.moment.gap is not Opportunity.BETWEEN and case.act not in COLLEAGUES
    )
    has_ended_well = record.commands[-1].code == 0
    return was_revived and has_ended_well and not all(write.is_accepted for write in _lost_for_good(record))


def finish_warns_of_the_only_copy(_: Case, record: Record) -> Iterator[str]:
    for command in record.commands:
        if command.verb == "finish" and (command.code or "only copy" not in " ".join(command.shown.split())):
            yield f"`{command}` does not warn of the discarded writes, or fails"


def no_revision_falls(_: Case, record: Record) -> Iterator[str]:
    yield from record.falls


def screens_agree_with_a_client(case: Case, record: Record) -> Iterator[str]:
    for turn in record.turns:
        if turn.command and (wrong := _untrue(case, record, turn.command, turn.client_view)):
            yield f"`{turn.command}`, but {wrong}"


def the_advice_leads_out(case: Case, record: Record) -> Iterator[str]:
    """It ends with free hosts, and with success or a refusal. Between two clusters, only a person can choose."""
    yield from (f"`{command}` is a crash" for command in record.commands if command.code == 1)
    failures = [(one.verb, one.result["step"]) for one in record.commands if _has_failed_step(one)]
    for verb, step in {failure for failure in failures if failures.count(failure) > 1}:
        yield f"`{verb}` was advised, and fails at {step} again"
    last = [command for command in record.commands if command.verb in ON_A_RUN][-1]
    client_view = record.turns[-1].client_view
    was_told = any(command.code in (3, 7) for command in record.commands)
    if client_view.has_two_clusters and was_told and not record.locked_hosts:
        return
    if record.locked_hosts or last.code not in (0, 3):
        yield f"it ends at `{last}`, with locks on {record.locked_hosts} and the advice {last.advice}"
    elif not client_view.api_servers and case.operation is not Operation.RESTORE_ALONE:
        yield f"it ends at `{last}`, and no API server answers"


def an_outage_that_holds_asks_nothing(case: Case, record: Record) -> Iterator[str]:
    if case.act not in LEAVE_THE_OUTAGE or case.moment.is_before_outage:
        return
    for command in record.commands:
        if command.verb == "resume" and (command.questions or command.result.get("reference") == "more-at-stake"):
            yield f"`{command}`"


def _has_failed_step(command: Command) -> bool:
    return command.result.get("reference") == "step-failed" and "step" in command.result


def _losses(record: Record) -> Iterator[tuple[Command, list[Write]]]:
    """Each command after which etcd lacks writes that it had. While no member answers, nothing counts as lost."""
    held: set[Write] = set()
    for turn in record.turns:
        held.update(turn.writes)
        if not turn.client_view.clusters:
            continue
        lost = sorted(
            (write for write in held if write.name not in turn.client_view.names), key=lambda write: write.name
        )
        held = {write for write in record.writes if write.name in turn.client_view.names}
        if lost and turn.command:
            yield turn.command, lost


def _lost_for_good(record: Record) -> list[Write]:
    lost = {write for _, writes in _losses(record) for write in writes}
    return [write for write in record.writes if write in lost and write.name not in record.turns[-1].client_view.names]


def _consents(case: Case, record: Record, command: Command, write: Write) -> bool:
    if case.operation is Operation.REPAIR:
        return False
    so_far = record.commands[: record.commands.index(command) + 1]
    if command.verb == "rollback" and not any("--discard-writes" in earlier.words for earlier in so_far):
        return False
    return write.is_accepted or bool(command.questions or {"--yes", "--discard-writes"} & set(command.words))


def _untrue(case: Case, record: Record, command: Command, client_view: ClientView) -> str:
    """Return what contradicts the command's result, or ""."""
    means = command.result.get("means", "")
    if (
        SAYS_DOWN.search(means)
        and not SAYS_ITS_AGE.search(means)
        and client_view.api_servers.keys() >= _api_hosts(case)
    ):
        return f'every API server answers, and it says "{means[:100]}"'
    state = command.result.get("state") if command.code == 0 else ""
    if state not in ("complete", "rolled-back") or command.verb in ("adopt", "finish"):
        return ""
    if state == "rolled-back" and case.operation is Operation.RESTORE_ALONE:
        return ""  # the old data never served
    if silent := _api_hosts(case, state) - client_view.api_servers.keys():
        return f"no API server answers on {sorted(silent)}"
    if command.verb == "status" or "note" in command.result or case.operation is Operation.REPAIR:
        return ""
    return _not_restored(case, client_view) if state == "complete" else _not_the_old_data(case, record, client_view)


def _api_hosts(case: Case, state: str = "") -> set[str]:
    """The hosts that the run answers for."""
    if case.layout == "external":
        return {"a1"}
    if case.members == 1 or case.operation is Operation.RESTORE_ALONE:
        return {"m1"}
    is_given_up = case.operation is Operation.REPAIR and state == "rolled-back"
    return {"m1", "m2"} if is_given_up or case.operation is Operation.RESTORE_WITHOUT else {"m1", "m2", "m3"}


def _not_restored(case: Case, client_view: ClientView) -> str:
    for host in sorted(_api_hosts(case)):
        served = client_view.api_servers[host]
        if served.era != SNAPSHOT_ERA or served.revision < BUMP:
            return f"{host} serves the era {served.era}, at the revision {served.revision}"
    return ""


def _not_the_old_data(case: Case, record: Record, client_view: ClientView) -> str:
    if case.act in REPLACE_THE_OLD_DATA:
        return ""
    if others := [host for host in sorted(_api_hosts(case)) if client_view.api_servers[host].era != OLD_ERA]:
        return f"{others} do not serve the old data"
    missing = [write.name for write in record.writes if write.revision < BUMP and write.name not in client_view.names]
    return f"the old data lacks {', '.join(missing)}" if missing else ""
