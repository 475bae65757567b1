"""What hosts and this machine hold of a run, and how it is taken over: by the real scripts, run by ``sh``."""

import base64
import hashlib
import json
import shlex
import shutil
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path

import click.testing
import pytest

from runbook.base.errors import Halted, UsageError
from runbook.engine.runs import directory as runs
from runbook.engine.runs.journal import Journal
from runbook.engine.runs.replicas import JOURNAL_FILE
from runbook.hosts import host_argument, host_keys, small_files
from runbook.hosts.address import Address
from runbook.hosts.route import Hop
from runbook.hosts.settings import Settings
from runbook.operate.adopt import host_copies as adopt
from runbook.operate.adopt import journal_choice, takeover
from runbook.operate.adopt.host_copies import (
    PLAN_FILE,
    SETTINGS_FILE,
    AdoptRequest,
    EngineClaim,
    HostCopy,
    KnownRuns,
    build_copy,
)
from runbook.plan.plan import Ssh
from runbook.plan.step import Command, Result
from runbook.plan.transport import HOST_LOCK_PATH, Claim
from runbook.plan.trouble import HostFailure, HostFailureCause
from tests.support import adoption
from tests.support.adoption import HOSTS, RUN, YAML, AdoptionScene, DirectoryHosts, journal_up_to
from tests.support.driver.in_process import invoke, pretend_typed
from tests.support.errors import next_steps
from tests.support.golden import golden
from tests.support.golden_errors import raises_golden
from tests.support.patching import everywhere

place = adoption.place

pytestmark = pytest.mark.slow

TEXT = b"the plan"


def journal(tmp_path: Path, lines: int, epoch: int = 1, name: str = "j") -> bytes:
    path = tmp_path / name
    new_journal = Journal(path)
    new_journal.epoch = epoch
    new_journal.append("run", {"run": RUN, "plan_sha256": hashlib.sha256(TEXT).hexdigest()})
    for number in range(lines - 1):
        new_journal.append("begin", {"n": number}, step="S", host="m1")
    new_journal.close()
    return path.read_bytes()


def copy(raw: bytes, epoch: int = 1, owner: str = "", *claims: EngineClaim) -> HostCopy:
    return build_copy({JOURNAL_FILE: raw, PLAN_FILE: TEXT}, epoch, owner, claims=claims)


def head(raw: bytes, lines: int) -> bytes:
    return b"".join(raw.splitlines(keepends=True)[:lines])


def choose(copies: Mapping[str, HostCopy | str], run: str) -> journal_choice.JournalChoice:
    pretend_typed("adopt")
    return journal_choice.choose_journal(copies, run)


def run_of(seen: Mapping[str, KnownRuns | HostFailure], run: str = "", *words: str) -> str:
    pretend_typed("adopt", *(f"--host={word}" for word in words), *([f"--run={run}"] if run else []))
    return adopt.select_run(seen, AdoptRequest(words, run_id=run))


# One engine's journal, in several copies.


def test_the_longest_journal_of_an_epoch_is_chosen(tmp_path: Path) -> None:
    whole = journal(tmp_path, 9)
    choice = choose({"m1": copy(head(whole, 6)), "m2": copy(whole), "m3": "no answer within 10s"}, RUN)
    assert choice.source == "m2"
    assert choice.journal == whole
    assert choice.plan == TEXT
    golden(*choice.differences)


def test_copies_that_are_only_behind_are_told_as_normal_and_together(tmp_path: Path) -> None:
    """After a SIGKILL the hosts' copies end where something was last begun: nobody has forked anything."""
    whole = journal(tmp_path, 20)
    own = build_copy({JOURNAL_FILE: whole, PLAN_FILE: TEXT}, is_local=True)
    copies = {"m1": copy(head(whole, 5)), "m2": copy(head(whole, 5)), "m3": copy(head(whole, 19))}
    choice = choose({"this machine": own, **copies}, RUN)
    assert choice.source == "this machine"
    golden(*choice.differences)
    assert journal_choice.NORMAL_LAG_SUFFIX != journal_choice.IDENTICAL_SUFFIX


def test_a_fork_is_never_told_as_normal(tmp_path: Path) -> None:
    """However short the other copy is, and however much of it is the same."""
    whole, other = journal(tmp_path, 20), tmp_path / "other"
    other.write_bytes(head(whole, 4))
    fork = Journal(other)
    fork.append("begin", {"n": 99}, step="S", host="m1")
    fork.close()
    choice = choose({"m1": copy(other.read_bytes()), "m2": copy(whole), "m3": copy(whole)}, RUN)
    golden(*choice.differences)


def test_the_outdated_journal_of_a_machine_that_was_taken_over_is_reported_differently_from_a_host_copy(
    tmp_path: Path,
) -> None:
    whole = journal(tmp_path, 20)
    own = build_copy({JOURNAL_FILE: head(whole, 5), PLAN_FILE: TEXT}, is_local=True)
    choice = choose({"this machine": own, "m1": copy(whole)}, RUN)
    golden(*choice.differences)


def test_a_higher_epoch_wins_over_a_longer_journal(tmp_path: Path) -> None:
    longer, newer = journal(tmp_path, 20), journal(tmp_path, 5, epoch=3, name="k")
    choice = choose({"m1": copy(longer), "m2": copy(newer, 3)}, RUN)
    assert (choice.source, choice.epoch) == ("m2", 3)
    golden(*choice.differences)


def test_an_engine_that_only_claimed_a_host_counts_for_the_epoch(tmp_path: Path) -> None:
    choice = choose({"m1": copy(journal(tmp_path, 5), 7)}, RUN)
    assert choice.epoch == 7
    (lost,) = choice.differences
    golden(lost)


def test_a_torn_last_line_is_dropped(tmp_path: Path) -> None:
    whole = journal(tmp_path, 8)
    torn = choose({"m1": copy(whole[:-10])}, RUN)
    assert torn.journal == head(whole, 7)
    assert torn.differences == ()


def forged(raw: bytes, at: int, **change: object) -> bytes:
    lines = raw.splitlines(keepends=True)
    return b"".join([*lines[:at], json.dumps({**json.loads(lines[at]), **change}).encode() + b"\n", *lines[at + 1 :]])


def test_a_forged_line_is_never_gone_on_with(tmp_path: Path) -> None:
    whole = journal(tmp_path, 8)
    forgery = forged(whole, 4, n=99)
    alone = choose({"m1": copy(forgery)}, RUN)
    assert alone.journal == head(whole, 4)
    golden(alone.differences[0])
    choice = choose({"m1": copy(forgery), "m2": copy(head(whole, 3))}, RUN)
    assert (choice.source, choice.journal) == ("m1", head(whole, 4)), "the longest with valid signatures"


def test_a_forged_epoch_wins_nothing(tmp_path: Path) -> None:
    """Four lines, of which the last claims a higher epoch, against three whole copies of eighteen."""
    whole = journal(tmp_path, 18)
    forgery = forged(whole, 3, epoch=9)
    copies = {name: copy(whole) for name in ("m1", "m2", "m3")}
    choice = choose(
        {"this machine": build_copy({JOURNAL_FILE: forgery, PLAN_FILE: TEXT}, is_local=True), **copies}, RUN
    )
    assert choice.journal == whole
    last = forged(whole, 17, epoch=9)
    choice = choose({"this machine": build_copy({JOURNAL_FILE: last, PLAN_FILE: TEXT}, is_local=True), **copies}, RUN)
    assert choice.journal == whole, "of equals, the one that most others have"


def test_the_settings_come_with_the_journal(tmp_path: Path) -> None:
    new_journal = Journal(tmp_path / "j")
    new_journal.append("run", {"run": RUN, "plan_sha256": hashlib.sha256(TEXT).hexdigest()})
    new_journal.append("settings", {"file": "f", "base": "/", "sha256": hashlib.sha256(b"newer").hexdigest()})
    new_journal.close()
    files = {JOURNAL_FILE: (tmp_path / "j").read_bytes(), PLAN_FILE: TEXT}
    others = {name: build_copy(files) for name in ("m2", "m3")}
    assert choose({"m1": build_copy({**files, SETTINGS_FILE: b"newer"}), **others}, RUN).settings == b"newer"
    forged = choose({"m1": build_copy({**files, SETTINGS_FILE: b"other"}), **others}, RUN)
    assert forged.settings == b""
    golden(*forged.differences)


def test_a_plan_that_was_not_approved_is_not_taken(tmp_path: Path) -> None:
    raw = journal(tmp_path, 3)
    other = build_copy({JOURNAL_FILE: raw, PLAN_FILE: b"edited"}, 1)
    assert choose({"m1": other, "m2": copy(raw)}, RUN).plan == TEXT
    with pytest.raises(Halted) as caught:
        choose({"m1": other}, RUN)
    assert caught.value.reference == "no-plan-on-hosts"


@pytest.mark.parametrize(
    "copies",
    [
        {},
        {"m1": build_copy({}), "m2": "no answer"},
        {"m1": build_copy({PLAN_FILE: TEXT})},
        {"m1": build_copy({}, command_keys=("Stop.do.1.1.0",))},
    ],
)
def test_without_any_journal_nobody_is_told_to_remove_the_lock(copies: Mapping[str, HostCopy | str]) -> None:
    """Nobody is told to remove a lock in the middle of an outage."""
    with pytest.raises(Halted) as caught:
        choose(copies, RUN)
    assert caught.value.reference == "no-journal-on-hosts"
    assert not any("rm " in command for command in caught.value.next)
    assert any("--workspace" in command for command in caught.value.next)


def test_removing_the_lock_is_advised_if_the_run_only_locked_the_hosts() -> None:
    with pytest.raises(Halted) as caught:
        choose({"m1": build_copy({}, command_keys=("LockHosts.do.1.5.1",)), "m2": build_copy({})}, RUN)
    assert caught.value.reference == "no-journal-on-hosts"
    assert caught.value.next[0].startswith(f"runbook adopt --run {RUN} --host HOST   # ")
    assert caught.value.next[1].endswith(HOST_LOCK_PATH)
    golden(caught.value.next[1])


def test_the_run_to_adopt_is_selected_by_its_id_the_lock_or_the_only_run_directory() -> None:
    one, two = KnownRuns(RUN, "eve@x", (f"/w/{RUN}", "/w/old-1")), KnownRuns("", "", ("/w/old-1",))
    assert run_of({"m1": one, "m2": two}) == RUN
    assert run_of({"m2": two}) == "old-1"
    assert run_of({"m1": one}, "old-1") == "old-1"
    assert run_of({"m1": KnownRuns("elsewhere-1")}, "elsewhere-1") == "elsewhere-1"
    with pytest.raises(UsageError, match="old-1, old-2") as several:
        run_of({"m1": KnownRuns(run_dirs=("/w/old-1", "/w/old-2"))})
    assert several.value.reference == "run-ambiguous"
    with pytest.raises(UsageError) as none:
        run_of({"m1": KnownRuns()})
    assert none.value.reference == "no-run-known"
    with pytest.raises(UsageError, match="--run nope"):
        run_of({"m1": one}, "nope")
    with pytest.raises(Halted, match=":\n  m1: timed out") as caught:
        run_of({"m1": HostFailure("timed out")})
    assert caught.value.meaning
    golden(*(step.note for step in caught.value.next))


def test_a_host_that_answers_and_lets_nobody_in_is_not_called_silent() -> None:
    """What can be mended on this machine is said, each command on a line of its own."""
    address = Address.from_ssh("10.0.1.10", "10.0.1.10", Ssh(known_hosts_file=Path("/k")))
    hop = Hop(address, Settings("10.0.1.10", {}, frozenset(), Path("/")))
    with raises_golden(Halted) as caught:
        run_of({"m1": host_keys.describe_rejected_key(hop, "ssh-ed25519", b"x")}, RUN, "root@10.0.1.10")
    again = f"runbook adopt --host=root@10.0.1.10 --run={RUN}"
    assert [command.partition("   # ")[0] for command in caught.value.next] == [
        "ssh-keyscan -p 22 10.0.1.10 | ssh-keygen -lf -",
        "ssh-keyscan -p 22 10.0.1.10 >> /k",
        f"{again} --known-hosts-file FILE",
        again,
    ]
    assert "ssh-keyscan" not in caught.value.message
    refused = HostFailure("login as root refused with the agent's keys", HostFailureCause.LOGIN_REFUSED)
    with pytest.raises(Halted) as caught:
        run_of({"m1": refused}, RUN, "root@10.0.1.10")
    assert caught.value.next[0].startswith(f"{again} --identity-file FILE   # ")
    golden(caught.value.next[-1].note)


# Hosts whose scripts are run by sh, each with a root of its own.


@pytest.mark.parametrize("knows", [True, False])
def test_a_superseded_machine_cannot_win_by_retrying_with_higher_epochs(place: AdoptionScene, knows: bool) -> None:
    """Finding 1: A sleeps in the outage, B goes on past the API servers, A is refused thrice, B's machine dies."""
    a = place.begin()
    assert place.engine(a, "a1", journal_up_to("StopEtcd")) == [0, 0, 0]
    place.machine("b")
    b = place.adopt().run
    assert place.engine(b, "b1", journal_up_to("StartApiServers")) == [0, 0, 0]
    place.machine("a")
    for word in ("a2", "a3", "a4", "a5"):
        assert place.engine(a, word, journal_up_to("StopEtcd", back="asked for"), knows=knows) == [97, 97, 97]
    adopt_result = place.adopt()
    assert adopt_result.choice.source == "m1"
    assert adopt_result.history.steps["StartApiServers"] == "DONE"
    assert not adopt_result.history.take_back_command
    assert adopt_result.informed_hosts == ("m1", "m2", "m3")
    golden(*adopt_result.choice.differences)
    assert list(a.path.glob("journal.jsonl.before-*"))
    lines = [json.loads(line) for line in (place.dir("m1") / JOURNAL_FILE).read_text().splitlines()]
    assert lines[-1]["event"] == "adopted"
    assert max(line["epoch"] for line in lines) == lines[-1]["epoch"]


def test_without_the_newest_journal_the_state_is_inferred_from_the_commands_on_the_hosts(place: AdoptionScene) -> None:
    """Its claim alone is on the hosts, and its commands: what they tell counts, and this machine's refusals do not."""
    a = place.begin()
    place.engine(a, "a1", journal_up_to("StopEtcd"))
    for name in HOSTS:
        (place.dir(name) / "epoch").write_text("3 bb\n")
    place.command("StartApiServers.do.3.90.0", "m1", "m2")
    assert place.engine(a, "a2", journal_up_to("StopEtcd", back="asked for")) == [97, 97, 97]
    adopt_result = place.adopt()
    assert adopt_result.history.status == "outage", "a rollback that was refused was never begun"
    assert adopt_result.history.steps["SwapData"] == "DONE"
    assert adopt_result.history.steps["StartApiServers"] == "UNKNOWN"
    assert adopt_result.history.has_begun("StartApiServers"), "so that a rollback asks for consent"
    assert adopt_result.history.may_have_served
    golden(*adopt_result.choice.differences)


def test_a_rollback_that_no_journal_knows_goes_on_as_one(place: AdoptionScene) -> None:
    a = place.begin()
    place.engine(a, "a1", journal_up_to("StartEtcd"))
    (place.dir("m1") / "epoch").write_text("2 bb\n")
    place.command("StartEtcd.undo.2.99.0", "m1", "m2")
    adopt_result = place.adopt()
    assert adopt_result.history.status == "rolling-back"
    golden(*adopt_result.choice.differences)


def test_a_run_that_was_taken_back_by_a_stale_machine_asks_again(place: AdoptionScene) -> None:
    """Its journal says rolled back, and knows nothing of the API servers that were started."""
    a = place.begin()

    def over(book: Journal) -> None:
        journal_up_to("StopEtcd", to="UNDONE")(book)
        book.append("state", {"from": "rolling-back", "to": "rolled-back", "why": ""})

    place.engine(a, "a1", over)
    place.command("StartApiServers.do.3.90.0", "m2", "m3")
    adopt_result = place.adopt()
    assert adopt_result.history.status == "stuck"
    assert {adopt_result.history.steps[step] for step in ("SwapData", "StartEtcd", "StartApiServers")} == {"UNKNOWN"}
    assert adopt_result.history.steps["StopEtcd"] == "UNDONE"


def test_voided_commands_and_commands_on_an_absent_node_do_not_change_the_adopted_state(place: AdoptionScene) -> None:
    a = place.begin()

    def absent(book: Journal) -> None:
        journal_up_to("StopEtcd")(book)
        book.append("absent", {"hosts": ["m3"]})

    place.engine(a, "a1", absent)
    place.command("StartApiServers.do.1.90.0", "m3")
    place.command("SwapData.do.1.80.0", "m1")
    (place.dir("m1") / "commands/SwapData.do.1.80.0.intent").write_text('{"void": true}\n')
    adopt_result = place.adopt()
    assert adopt_result.choice.differences == ()
    assert adopt_result.history.steps["StopEtcd"] == "DONE"
    assert "SwapData" not in adopt_result.history.steps


def test_the_engine_that_most_hosts_accepted_wins_over_an_engine_that_one_host_accepted(place: AdoptionScene) -> None:
    """B took over while only m3 answered, from its old copy; A went on without m3, on the two others."""
    a = place.begin()
    place.engine(a, "a1", journal_up_to("StopEtcd"))
    place.machine("b")
    place.silent = {"m1", "m2"}
    b = place.adopt("m3")
    assert b.informed_hosts == ("m3",)
    assert set(b.uninformed_reasons) == {"m1", "m2"}
    place.engine(b.run, "b1")
    place.machine("a")
    place.silent = {"m3"}
    assert place.engine(a, "a2", journal_up_to("StartApiServers")) == [0, 0, None]
    place.silent = set()
    place.machine("c")
    adopt_result = place.adopt()
    assert adopt_result.history.steps["StartApiServers"] == "DONE"
    golden(*adopt_result.choice.differences)


def test_this_machines_own_journal_goes_on_where_the_copies_are_behind(place: AdoptionScene) -> None:
    a = place.begin()
    place.engine(a, "a1", journal_up_to("StopEtcd"))
    with a.locked() as book:
        journal_up_to("SwapData")(book)
    adopt_result = place.adopt("m2")
    assert adopt_result.choice.source == "this machine"
    assert adopt_result.history.steps["SwapData"] == "DONE"
    golden(*adopt_result.choice.differences)


# Who knows of it.


def test_a_host_that_could_be_read_and_not_written_is_named(place: AdoptionScene) -> None:
    a = place.begin()
    place.engine(a, "a1")
    (place.dir("m2") / "copies.lock").unlink()
    (place.dir("m2") / "copies.lock").mkdir()  # what a full disk does to root, too
    adopt_result = place.adopt("m1")
    assert adopt_result.informed_hosts == ("m1", "m3")
    assert list(adopt_result.uninformed_reasons) == ["m2"]
    assert adopt_result.uninformed_reasons["m2"]
    golden(*takeover.describe_lockout(adopt_result))


def test_where_no_host_took_the_epoch_nothing_is_claimed(place: AdoptionScene) -> None:
    a = place.begin()
    place.engine(a, "a1")
    adopt_result = place.adopt("m1")
    pretend_typed("adopt", "--host", "ops@10.0.1.10:2222")
    with pytest.raises(Halted, match=f"{RUN}.*m1: no space; m2: no answer") as caught:
        takeover.require_any_host_informed(
            replace(adopt_result, informed_hosts=(), uninformed_reasons={"m1": "no space", "m2": "no answer"})
        )
    assert caught.value.reference == "takeover-unknown-to-hosts"
    assert caught.value.next[0].startswith("runbook adopt --host ops@10.0.1.10:2222 ")


# How much, where, and by what login.


def test_a_long_journal_comes_in_pieces(place: AdoptionScene, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(small_files, "PIECE_BYTES", 1000)
    a = place.begin()
    place.engine(a, "a1", lambda book: [book.append("end", {"said": "é" * 400}, host="m1") for _ in range(9)])
    shutil.rmtree(a.path)
    adopt_result = place.adopt("m1")
    assert len([line for line in adopt_result.run.read_lines() if line["event"] == "end"]) == 9
    assert adopt_result.choice.differences == ()


def test_a_truncated_answer_is_not_used_as_a_copy_of_the_journal(
    place: AdoptionScene, monkeypatch: pytest.MonkeyPatch
) -> None:
    a = place.begin()
    place.engine(a, "a1")
    ask = DirectoryHosts._ask

    def cut(self: DirectoryHosts, name: str, command: Command) -> Result:
        result = ask(self, name, command)
        long = command.unmasked_argv()[2] == small_files.PIECE and self._root(name).name == "m1"
        return replace(result, out=result.out[:50] + "\n[cut here: 9 bytes more]") if long else result

    monkeypatch.setattr(DirectoryHosts, "_ask", cut)
    hosts = place.connect(place.everyone(a), Claim(0))
    fetched = adopt.fetch_copies(hosts, dict.fromkeys(HOSTS, f"{place.workspace}/{RUN}"))  # type: ignore[arg-type]
    assert isinstance(fetched["m1"], str)
    assert "plan.yaml" in fetched["m1"]
    assert isinstance(fetched["m2"], HostCopy)


def test_a_run_in_a_workspace_of_its_own_is_found_by_the_lock(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    place = AdoptionScene(tmp_path, monkeypatch, workspace="/srv/work")
    place.text = YAML.encode() + b"  paths: {workspace: /srv/work}\n"
    a = place.begin()
    place.engine(a, "a1")
    lock = {"run": RUN, "holder": "eve@laptop", "since": "", "dir": f"/srv/work/{RUN}"}
    for name in HOSTS:
        path = place.root / f"{name}{HOST_LOCK_PATH}"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(json.dumps(lock) + "\n")
    place.machine("b")
    assert place.adopt("m2").informed_hosts == ("m1", "m2", "m3")
    for name in HOSTS:
        (place.root / f"{name}{HOST_LOCK_PATH}").write_text(
            json.dumps({k: v for k, v in lock.items() if k != "dir"}) + "\n"
        )
    place.machine("c")
    with pytest.raises(Halted, match=RUN) as caught:
        place.adopt("m2")
    assert caught.value.reference == "no-journal-on-hosts"
    assert not any("rm " in command for command in caught.value.next)
    assert place.adopt("m2", workspace="/srv/work").informed_hosts == ("m1", "m2", "m3")


def test_a_lock_that_points_elsewhere_names_no_directory() -> None:
    shown = base64.b64encode(json.dumps({"run": RUN, "dir": "/etc"}).encode()).decode()
    assert adopt._parse_known_runs(Result(0, f"lock {shown}\n")) == KnownRuns(RUN)


@pytest.mark.parametrize(
    ("word", "user", "host", "port"),
    [
        ("cp1", "root", "cp1", 0),
        ("ops@cp1.internal", "ops", "cp1.internal", 0),
        ("ops@cp1:2222", "ops", "cp1", 2222),
        ("fd00::1", "root", "fd00::1", 0),
        ("ops@[fd00::1]:2222", "ops", "fd00::1", 2222),
    ],
)
def test_a_host_argument_is_parsed_into_user_host_and_port(word: str, user: str, host: str, port: int) -> None:
    from runbook.hosts.address import Address

    (target,) = host_argument.parse_targets([word], Ssh())
    assert (target.host.host, target.host.ssh.user, target.host.ssh.port) == (host, user, port)
    assert Address.from_target(target).port == (port or None), "left to ~/.ssh/config"


@pytest.mark.parametrize("word", ["", "-oProxyCommand=x", "@cp1", "ops@", "cp1:0", "cp1:ssh", "ops@-x", "[fd00::1"])
def test_an_invalid_host_argument_is_a_usage_error(word: str) -> None:
    with pytest.raises(UsageError, match="HOST, USER@HOST or USER@HOST:PORT"):
        host_argument.parse_targets([word], Ssh())


def test_the_tie_message_logs_in_as_the_plan_does(place: AdoptionScene, monkeypatch: pytest.MonkeyPatch) -> None:
    a = place.begin()
    place.engine(a, "a1")
    monkeypatch.setattr(
        DirectoryHosts, "write_copies", lambda self, copies: {name: Result(97, err="taken") for name in copies}
    )
    with pytest.raises(Halted, match=f"{RUN}.*m1, m2, m3 ") as caught:
        place.adopt()
    assert caught.value.reference == "run-taken-over"
    assert caught.value.next[0].startswith(f"runbook adopt --host ops@10.0.1.10:2222 --run {RUN} --known-hosts-file ")
    assert caught.value.next[0].endswith(" --jump bastion")


# As it is typed.


@pytest.fixture
def typed(place: AdoptionScene, monkeypatch: pytest.MonkeyPatch) -> Callable[..., click.testing.Result]:
    def type_(*words: str) -> click.testing.Result:
        return invoke("adopt", *words)

    everywhere(monkeypatch, "runbook.hosts.parallel.connect", place.connect)
    return type_


def test_adopt_reports_which_hosts_were_informed_and_saves_the_ssh_options(
    place: AdoptionScene, typed: Callable[..., click.testing.Result]
) -> None:
    a = place.begin()
    place.engine(a, "a1", journal_up_to("StopEtcd"))
    place.machine("b")
    place.silent = {"m3"}
    completed = typed("--host", "10.0.1.10", "--host", "10.0.1.11", "--output", "json")
    assert completed.exit_code == 0
    document = json.loads(completed.stdout)
    assert (document["informed"], document["not_informed"]) == (["m1", "m2"], {"m3": "no answer"})
    place.machine("c")
    completed = typed("--host", "ops@10.0.1.10:2222", "--jump", "other")
    assert completed.exit_code == 0
    assert "m3 (no answer)" in completed.stdout
    golden(
        *(
            line
            for line in completed.stdout.splitlines()
            if line.endswith((" m1, m2", "(no answer)")) or " m3, " in line
        )
    )
    assert place.contacts[0].host.ssh.jump == "other", "from now on"
    assert "    jump: other\n" in (runs.state_dir() / "runs" / RUN / SETTINGS_FILE).read_text()


def test_adopt_that_reaches_no_host_in_the_end_is_no_success(
    place: AdoptionScene, typed: Callable[..., click.testing.Result], monkeypatch: pytest.MonkeyPatch
) -> None:
    a = place.begin()
    place.engine(a, "a1")
    monkeypatch.setattr(
        DirectoryHosts, "write_copies", lambda self, copies: {name: Result(1, err="disk full") for name in copies}
    )
    completed = typed("--host", "10.0.1.10")
    assert completed.exit_code == 4
    assert "takeover-unknown-to-hosts" in completed.stderr
    assert "m1: disk full; m2: disk full; m3: disk full" in completed.stderr
    golden(
        completed.stdout, completed.stderr.partition("Type next:")[0]
    )  # no promise that other machines are locked out


def test_the_suggested_adopt_commands_keep_all_options_that_were_typed(
    place: AdoptionScene, typed: Callable[..., click.testing.Result], tmp_path: Path
) -> None:
    """At three in the morning nobody looks up the key's place again."""
    hosts = ("--host", "ops@10.0.1.10:2222", "--host", "10.0.1.11", "--identity-file", str(tmp_path / "my key"))
    given = (*hosts, "--known-hosts-file", str(tmp_path / "known"), "--jump", "bastion", "--workspace", "/srv/w")
    again = shlex.join(("runbook", "adopt", *given))

    def next_(*more: str, code: int = 2) -> list[str]:
        completed = typed(*given, *more)
        assert completed.exit_code == code, completed.output
        return [" ".join(line.split()) for line in next_steps(completed.stderr)]

    place.silent = set(HOSTS)
    (step,) = next_(code=4)
    assert step.startswith(f"{again} # ")
    golden(step.removeprefix(again))
    place.silent = set()
    for run in (one := RUN, two := RUN.replace("0001", "0002")):
        (tmp_path / f"m1/srv/w/{run}").mkdir(parents=True)
        (tmp_path / f"m1/srv/w/{run}/journal.jsonl").touch()
    assert next_() == [f"{again} --run {one}", f"{again} --run {two}"]
    elsewhere = again.replace("/srv/w", f"DIR --run {RUN}9")
    assert next_("--run", f"{RUN}9")[0].startswith(f"{elsewhere} # DIR: spec.paths.workspace")
    lost = next_("--run", RUN, code=4)
    assert lost[0].startswith(f"{again} --run {RUN} --host HOST # ")
    assert lost[1].startswith(f"{again.replace('/srv/w', 'DIR')} --run {RUN} # ")
    assert "…" not in "".join(lost)


@pytest.mark.parametrize("name", ["..", ".", "../../etc", "x", "prod-20260409t140000z-0001/..", "$(id)"])
def test_a_host_names_no_directory_of_this_machine(name: str) -> None:
    """A run's id becomes a directory here; what is none is not taken over."""

    def b64(text: str) -> str:
        return base64.b64encode(text.encode()).decode()

    lock = json.dumps({"run": name, "dir": f"/w/{name}"})
    known_runs = adopt._parse_known_runs(
        Result(0, f"lock {b64(lock)}\nrun {b64(f'/w/{name}')}\nrun {b64(f'/w/{RUN}')}\n")
    )
    assert isinstance(known_runs, adopt.KnownRuns)
    assert (known_runs.locked_run_id, known_runs.run_dirs) == ("", (f"/w/{RUN}",))
