"""What an adoption brings beside the journal: ssh settings, and checks that would run on the responder's machine."""

import hashlib
import itertools
import json
import shutil
from collections.abc import Callable
from pathlib import Path

import click.testing
import pytest
import yaml

from runbook.base.errors import UsageError
from runbook.engine.runs import local_checks
from runbook.engine.runs.journal import Journal
from runbook.engine.runs.replicas import JOURNAL_FILE
from runbook.operate.adopt import takeover
from runbook.operate.adopt.host_copies import SETTINGS_FILE, AdoptRequest
from runbook.operate.approved_plan import load_plan_and_inputs
from runbook.operate.replay import replay_run
from runbook.plan.check import plan_hosts
from runbook.plan.file import load as planfile
from runbook.plan.file.pinned import pinned_differences
from runbook.plan.plan import Plan, Ssh
from runbook.restore.checks.verify.workloads import HeldBack, OwnChecks
from tests.support.adoption import HOSTS, RUN, AdoptionScene, journal_up_to, place
from tests.support.driver.in_process import invoke
from tests.support.patching import everywhere

pytestmark = pytest.mark.slow

__all__ = ["place"]

HA = (Path(__file__).parents[3] / "plans/ha.yaml").read_text()
OPTIONS = {"identityFile": "/keys/other key", "knownHostsFile": "/keys/known", "jump": "ops@other.internal:2222"}
CHOICES = [
    dict(chosen) for size in range(1, len(OPTIONS) + 1) for chosen in itertools.combinations(OPTIONS.items(), size)
]
ODD = """\
apiVersion: runbook/v1
kind: EtcdRestore
metadata: {name: prod, ticket: 1:30}
spec:
  snapshot: {from: "file:///s.db", sha256: 1111111111111111111111111111111111111111111111111111111111111111}
  cluster: {token: no, bumpRevision: 1000000000, markCompacted: true}
  nodes:
    - {name: m1, host: 10.0.1.10, peerURLs: ["https://10.0.1.10:2380"], ssh: {port: 22, jump: gone}}
    - {name: on, host: 10.0.1.11, peerURLs: ["https://10.0.1.11:2380"]}
    - {name: "22", host: 10.0.1.12, peerURLs: ["https://10.0.1.12:2380"]}
  timeouts: {stop: 90s, quorum: 1m30s}
  verify:
    checks:
      - {name: yes, on: local, run: "it's \\"true\\" # no comment", within: 60s}
      - name: 0o17
        on: all
        run: |
          exit 0
      - {name: 2026-04-09, on: on, run: 1e3}
"""


def read(text: bytes) -> Plan:
    return planfile.read(text, Path("/p/plan.yaml"))[0]


@pytest.mark.parametrize("given", CHOICES, ids=lambda given: "+".join(given))
@pytest.mark.parametrize("text", [HA, ODD], ids=["every key", "odd scalars"])
def test_other_ssh_settings_change_nothing_else(text: str, given: dict[str, str]) -> None:
    before = read(text.encode())
    after = read(takeover.apply_ssh_settings(text.encode(), given))
    assert not pinned_differences(before, after)
    assert (after.verify, after.timeouts, after.tools, after.snapshot) == (
        before.verify,
        before.timeouts,
        before.tools,
        before.snapshot,
    )
    for old, new in zip(plan_hosts(before), plan_hosts(after), strict=True):
        assert (new.name, new.host, new.paths, new.ssh.user, new.ssh.port) == (
            old.name,
            old.host,
            old.paths,
            old.ssh.user,
            old.ssh.port,
        )
        assert str(new.ssh.identity_file) == given.get("identityFile", str(old.ssh.identity_file))
        assert str(new.ssh.known_hosts_file) == given.get("knownHostsFile", str(old.ssh.known_hosts_file))
        assert new.ssh.jump == given.get("jump", old.ssh.jump)


def test_applying_ssh_settings_twice_changes_nothing_more() -> None:
    once = takeover.apply_ssh_settings(ODD.encode(), OPTIONS)
    assert takeover.apply_ssh_settings(once, OPTIONS) == once
    assert takeover.apply_ssh_settings(ODD.encode(), {}) == ODD.encode()


PLAN = """\
apiVersion: runbook/v1
kind: EtcdRestore
metadata: {name: prod}
spec:
  snapshot: {from: "file:///s.db"}
  nodes:
    - {name: m1, host: 10.0.1.10, peerURLs: ["https://10.0.1.10:2380"]}
    - {name: m2, host: 10.0.1.11, peerURLs: ["https://10.0.1.11:2380"]}
    - {name: m3, host: 10.0.1.12, peerURLs: ["https://10.0.1.12:2380"]}
  ssh: {user: ops, port: 2222, jump: bastion}
"""
CHECKS = """\
  verify:
    checks:
      - {name: payments, on: local, run: "curl -fsS http://p", within: 30s}
      - {name: there, on: m1, run: "true"}
"""


def begun(place: AdoptionScene, text: str, work: Callable[[Journal], object] = lambda _: None) -> None:
    """A run with that plan, in the outage; its machine is lost."""
    place.text = text.encode()
    run = place.begin()

    def do(book: Journal) -> None:
        journal_up_to("SwapData")(book)
        work(book)

    place.engine(run, "a1", do)
    shutil.rmtree(run.path)
    place.machine("b")


@pytest.mark.parametrize("given", [{}, *CHOICES], ids=lambda given: "+".join(given) or "none")
def test_local_checks_that_an_adoption_brings_do_not_run(place: AdoptionScene, given: dict[str, str]) -> None:
    begun(place, PLAN + CHECKS)
    words = tuple(f"root@{host}" for host in HOSTS.values())
    adoption = takeover.take_over(AdoptRequest(words, given), Ssh(), place.connect)  # type: ignore[arg-type]
    assert [check.name for check in adoption.withheld_checks] == ["payments"]
    plan, inputs = load_plan_and_inputs(adoption.run, replay_run(adoption.run))
    assert [check.on for check in plan.verify.checks] == [local_checks.WITHHELD, "m1"]
    assert OwnChecks().local_commands(plan, inputs) == []
    (finding,) = HeldBack().judge(plan, inputs, {})
    assert finding.severity == "blocks"
    assert f"--approve-local {adoption.history.unapproved_digest}" in finding.do


def test_an_adopted_webhook_sends_no_secret_of_this_machine(place: AdoptionScene) -> None:
    begun(place, PLAN + "  notify: [{urlFrom: {env: A}}, {urlFrom: {env: B}, headersFrom: {env: TOKEN}}]\n")
    words = tuple(f"root@{host}" for host in HOSTS.values())
    adoption = takeover.take_over(AdoptRequest(words, {}), Ssh(), place.connect)
    plan, _ = load_plan_and_inputs(adoption.run, replay_run(adoption.run))
    assert [webhook.url_from.env for webhook in plan.notify] == ["A"]


def test_adopted_local_checks_run_once_their_digest_is_approved(place: AdoptionScene) -> None:
    begun(place, PLAN + CHECKS)
    run = place.adopt().run
    history = replay_run(run)
    with pytest.raises(UsageError, match=history.unapproved_digest) as caught:
        local_checks.accept_approval(history, "0" * 64, RUN)
    assert caught.value.code == 2
    with run.locked() as book:
        book.append("local", {"digest": "0" * 64})
    assert replay_run(run).unapproved_digest == history.unapproved_digest, "another digest approves nothing"
    assert local_checks.accept_approval(history, history.unapproved_digest, RUN)
    with run.locked() as book:
        book.append("local", {"digest": history.unapproved_digest})
    plan, inputs = load_plan_and_inputs(run, replay_run(run))
    assert [str(command.argv[-1]) for command in OwnChecks().local_commands(plan, inputs)] == ["curl -fsS http://p"]
    place.machine("c")
    assert place.adopt().history.unapproved_digest == history.unapproved_digest, (
        "what one person approved, another did not"
    )


def test_the_runs_own_copy_of_the_plan_is_no_approval(place: AdoptionScene, tmp_path: Path) -> None:
    """That copy came from a host."""
    from runbook.operate.saved_settings import apply_settings_file, save_settings

    begun(place, PLAN + CHECKS)
    run = place.adopt().run
    other = tmp_path / "other.yaml"
    other.write_text(PLAN + CHECKS.replace("payments", "mine"))
    for file, withheld in ((run.plan_path, True), (other, False)):
        history = replay_run(run)
        plan, _ = load_plan_and_inputs(run, history, use_saved_settings=False)
        newer = apply_settings_file(plan, file, history)
        assert (newer.verify.checks[0].on == local_checks.WITHHELD) == withheld
        with run.locked() as book:
            save_settings(run, file, book, newer, history)
        assert bool(replay_run(run).unapproved_digest) == withheld


def test_settings_that_a_resume_brought_are_taken_from_any_host(place: AdoptionScene) -> None:
    """And their relative paths begin where they began."""
    text = (PLAN.replace("jump: bastion", "jump: other") + CHECKS).encode()
    line = {"file": "f", "base": "/srv/plans", "sha256": hashlib.sha256(text).hexdigest()}
    begun(place, PLAN, lambda book: book.append("settings", line))
    (place.dir("m2") / SETTINGS_FILE).write_bytes(text)
    adoption = place.adopt("m1")
    assert (adoption.history.settings_base, adoption.run.settings_path.read_bytes()) == ("/srv/plans", text)
    assert [check.name for check in adoption.withheld_checks] == ["payments"]
    assert place.contacts[0].host.ssh.jump == "other"
    assert (place.dir("m1") / SETTINGS_FILE).read_bytes() == text


def test_an_edited_copy_of_the_settings_is_not_used(place: AdoptionScene) -> None:
    text = PLAN.replace("jump: bastion", "jump: other").encode()
    line = {"file": "f", "base": "/srv/plans", "sha256": hashlib.sha256(text).hexdigest()}
    begun(place, PLAN, lambda book: book.append("settings", line))
    (place.dir("m2") / SETTINGS_FILE).write_bytes(text)
    run = place.adopt("m1").run
    run.settings_path.write_text(PLAN.replace("jump: bastion", "jump: evil"))
    with pytest.raises(UsageError, match="SHA-256") as caught:
        load_plan_and_inputs(run, replay_run(run))
    assert any("--plan" in command for command in caught.value.next)


@pytest.fixture
def typed(place: AdoptionScene, monkeypatch: pytest.MonkeyPatch) -> Callable[..., click.testing.Result]:
    everywhere(monkeypatch, "runbook.hosts.parallel.connect", place.connect)
    return lambda *words: invoke(*words)


def test_adopt_and_status_show_the_local_checks_and_how_to_approve_them(
    place: AdoptionScene, typed: Callable[..., click.testing.Result]
) -> None:
    begun(place, PLAN + CHECKS)
    completed = typed("adopt", "--host", "10.0.1.10")
    assert completed.exit_code == 0, completed.output
    digest = local_checks.approval_digest(read((PLAN + CHECKS).encode()))
    assert "payments: curl" in completed.stdout
    assert "\x1b" not in completed.stdout
    assert f"--approve-local {digest}" in completed.stdout
    shown = json.loads(typed("status", "--output", "json").stdout)
    assert any(command.endswith(f"--approve-local {digest}") for command in shown["next"])
    place.machine("c")
    document = json.loads(typed("adopt", "--host", "10.0.1.10", "--output", "json").stdout)
    assert document["local_checks_digest"] == digest
    assert [check["name"] for check in document["local_checks"]] == ["payments"]


def test_no_escape_code_of_a_host_reaches_the_terminal(
    place: AdoptionScene, typed: Callable[..., click.testing.Result]
) -> None:
    begun(place, PLAN)
    with (place.dir("m3") / JOURNAL_FILE).open("ab") as file:
        file.write(b"\x1b]52;c;ZXZpbA==\x07\n")
    (place.dir("m3") / "epoch").write_text("3 \x1b]52;c;ZXZpbA==\x07\n")
    (place.dir("m3") / "copies.lock").unlink()
    (place.dir("m3") / "copies.lock").mkdir()
    completed = typed("adopt", "--host", "10.0.1.10")
    assert completed.exit_code == 0, completed.output
    assert "\x1b" not in completed.stdout + completed.stderr


def test_yaml_of_the_written_settings_is_the_plans_own() -> None:
    """Also for a reader of YAML 1.2: ``on`` is a key."""
    written = yaml.load(takeover.apply_ssh_settings(ODD.encode(), OPTIONS), Loader=yaml.BaseLoader)  # noqa: S506 - texts only
    plain = yaml.load(ODD, Loader=yaml.BaseLoader)  # noqa: S506
    assert written["spec"]["verify"] == plain["spec"]["verify"]
    assert written["spec"]["nodes"][0]["ssh"] == {"port": "22"}
