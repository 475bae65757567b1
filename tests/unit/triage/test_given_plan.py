"""`triage PLAN`: what it takes from the team's plan, and what its own plans keep."""

import os
import shlex
from dataclasses import replace
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from runbook.base import age_keys
from runbook.base.errors import HostLocked, Refused, format_closing
from runbook.base.layout import Screen
from runbook.cli import triage as command
from runbook.cli.main import cli
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.setup import HostSetup
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.plan.command_lines import triage_command
from runbook.plan.file.load import load, load_with_warnings, validate
from runbook.plan.host_lock import LockHolder
from runbook.plan.plan import FreshHosts, Paths
from runbook.plan.repairs import Undelete, repair_from_values
from runbook.snapshots.stores.known_location import find_location
from runbook.triage.examine import require_unlocked
from runbook.triage.plan_writing.draft import Draft
from runbook.triage.plan_writing.init import InitRequest, ask_hosts, draft_hosts, make_plan_from
from runbook.triage.plan_writing.planned_paths import with_planned_credentials
from runbook.triage.plan_writing.repeating import repeat_with_hosts
from runbook.triage.repair_plans import PlanWriter
from runbook.triage.restores import with_plan
from runbook.triage.way import Way
from tests.support.driver.discovery import DiscoveryDriver
from tests.support.driver.in_process import invoke
from tests.support.healthy_cluster import b64, certificate
from tests.unit.triage.sketches import changed, cluster, decide, situation

SIGNER = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"
STORE = "file:///srv/backups?latest"
NODES = [
    {"name": f"m{number + 1}", "host": f"10.0.1.1{number}", "peerURLs": [f"https://10.0.1.1{number}:2380"]}
    for number in range(3)
]
STEPS = [
    {"name": "pause Argo CD", "at": "before-outage", "run": "./argo.sh 'pause'\necho $X", "undo": "./argo.sh go"},
    {"name": "flush", "at": "after-verify", "on": "m3", "run": "flush-cache", "timeout": "5s"},
    {"name": "agree", "at": "before-controllers", "pause": "Ask."},
]
OWN = Paths(
    etcd_cert="/etc/kubernetes/pki/etcd/healthcheck-client.crt",
    etcd_key="/etc/kubernetes/pki/etcd/healthcheck-client.key",
    kubeconfig="/etc/kubernetes/super-admin.conf",
)


class Asked(BaseException):
    """Ends the command where it would begin to ask the hosts."""


class Team:
    def __init__(self, home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.responder = DiscoveryDriver(home, monkeypatch)
        self.file = home / "git" / "team.yaml"
        self.file.parent.mkdir()
        self.out = home / "out"
        self.out.mkdir()
        self.write()
        monkeypatch.setattr(command, "run_triage", self._stop)

    def _stop(self, request: InitRequest, *_: object) -> None:
        self.request = request
        self.key = os.environ.get(age_keys.IDENTITY_VARIABLE)
        self.location = find_location("s3://backups/prod/old")
        raise Asked

    def write(self, **changes: object) -> None:
        spec = {
            "snapshot": {"from": STORE, "identityFile": "age.key"},
            "nodes": NODES,
            "ssh": {"identityFile": "../key", "knownHostsFile": "../known_hosts"},
            "steps": STEPS,
            "verify": {"secrets": ["shop/db"], "checks": [{"name": "shop", "run": "./shop.sh"}]},
            "notify": [{"urlFrom": {"file": "slack.url"}, "as": "slack"}],
            "timeouts": {"quorum": "9m"},
        }
        plan = {"apiVersion": "runbook/v1", "kind": "EtcdRestore", "metadata": {"name": "prod", "ticket": "INC-1"}}
        self.file.write_text(yaml.safe_dump(plan | {"spec": spec | changes}))

    def ask(self, *options: str) -> InitRequest:
        with pytest.raises(Asked):
            CliRunner().invoke(cli, ["triage", "git/team.yaml", *options], catch_exceptions=False)
        return self.request

    def restore(self, states: str = "wiped wiped wiped", source: str = STORE, *options: str, **fault: object) -> Way:
        request = self.ask(*options)
        seen, _ = ask_hosts(replace(request, snapshot=""))
        lost = cluster(states, snapshot=SnapshotCandidate(source))
        lost = changed(lost, **fault) if fault else lost
        way = next(way for way in decide(lost) if way.id is Cure.SNAPSHOT)
        draft = draft_hosts(request, seen, SnapshotCandidate())
        return with_plan(way, PlanWriter(situation(lost), draft, self.out, str, writes_restores=True), request, seen)


def describe_kubeconfig(*, signed_by: str) -> str:
    """Return a host's answer about a kubeconfig with an embedded certificate."""
    client = b64(certificate("DNS:admin", by=signed_by))
    ca = b64(certificate("", by=signed_by))
    return f"{client}\nserver https://api:6443\ntrusts {ca}\nnames \n"


@pytest.fixture
def team(tmp_path, monkeypatch):
    monkeypatch.delenv(age_keys.IDENTITY_VARIABLE, raising=False)
    return Team(tmp_path, monkeypatch)


def test_a_restore_keeps_what_the_team_has_decided(team):
    team.write(
        ignoreChecks=[{"check": "disk-space", "reason": "thin pool"}],
        paths={"workspace": "/data/runbook"},
        restore={"owner": "etcd:etcd", "strategy": "new-directory"},
    )
    original, written = load(team.file), load(Path(team.restore().plan))
    for field in ("name", "ticket", "steps", "notify", "timeouts", "directory", "owner", "strategy"):
        assert getattr(written, field) == getattr(original, field)
    assert written.verify.checks == original.verify.checks
    assert written.verify.secrets == original.verify.secrets
    assert written.as_restore.snapshot.base.identity_file == team.file.with_name("age.key")
    assert {node.paths.workspace for node in written.nodes} == {"/data/runbook"}
    assert written.ignore_checks == ()


@pytest.mark.parametrize(
    "common",
    [
        pytest.param({}, id="no common login"),
        pytest.param({"user": "ops", "sudo": "always", "jump": "bastion", "port": 2222}, id="a common login"),
    ],
)
def test_each_host_keeps_its_login(team, common):
    nodes = [NODES[0] | {"ssh": {"user": "root"}}, NODES[1] | {"ssh": {"user": "eve", "jump": "other"}}, NODES[2]]
    team.write(nodes=nodes, ssh=common, workers=["w1", {"host": "w2", "ssh": {"user": "bob"}}])

    def list_logins(plan):
        return [(host.host, host.ssh, host.ssh.user_is_default) for host in (*plan.nodes, *plan.workers)]

    assert list_logins(load(Path(team.restore().plan))) == list_logins(load(team.file))


@pytest.mark.parametrize(
    ("token", "written"),
    [
        pytest.param("shop-$RUN", "shop-$RUN", id="a name with the run"),
        pytest.param("shop", "shop-$RUN", id="a fixed name gets the run"),
        pytest.param(128 * "x", "$RUN", id="no room to add the run"),
        pytest.param("$RUN", "$RUN", id="only the run"),
    ],
)
def test_the_teams_token_is_kept_but_always_new(team, token, written):
    team.write(cluster={"token": token})
    assert load(Path(team.restore().plan)).as_restore.cluster.token == written


def test_the_hosts_win_over_stale_paths(team):
    stale = {"dataDir": "/old", "walDir": "/old-wal", "manifests": "/old-pods", "etcdCA": "/old-ca.crt"}
    team.write(paths=stale | {"kubeconfig": "/gone.conf", "etcdCert": "/gone.crt", "etcdKey": "/gone.key"})
    written = Path(team.restore().plan)
    assert {node.paths for node in load(written).nodes} == {Paths()}
    assert "/gone.conf" in written.read_text()


@pytest.mark.slow
@pytest.mark.parametrize("does_etcd_run", [pytest.param(True, id="etcd runs"), pytest.param(False, id="etcd is down")])
def test_the_teams_credentials_are_kept_on_the_hosts_where_they_work(team, does_etcd_run):
    team.write(paths={"kubeconfig": OWN.kubeconfig, "etcdCert": OWN.etcd_cert, "etcdKey": OWN.etcd_key})
    for machine in team.responder.machines:
        machine.etcd = does_etcd_run
        machine.accepts = ".crt"
    team.responder.machines[2].accepts = "server.crt"
    team.responder.machines[2].pki = {"super-admin.conf": "missing\n", "healthcheck-client.crt": "missing\n"}
    assert [node.paths for node in load(Path(team.restore().plan)).nodes] == [OWN, OWN, Paths()]


def test_a_kubeconfig_of_another_ca_is_not_kept(team):
    team.write(paths={"kubeconfig": OWN.kubeconfig})
    team.responder.machines[2].pki = {"super-admin.conf": describe_kubeconfig(signed_by="former")}
    written = load(Path(team.restore().plan))
    assert [node.paths.kubeconfig for node in written.nodes] == [OWN.kubeconfig, OWN.kubeconfig, Paths.kubeconfig]


@pytest.mark.parametrize(
    ("etcd_ca", "is_kept"),
    [
        pytest.param(Paths.etcd_ca, True, id="the CA is in its usual place"),
        pytest.param("/data/pki/etcd/ca.crt", False, id="the CA is elsewhere"),
    ],
)
def test_a_kubeconfig_is_not_kept_if_the_checks_would_then_miss_kubeadms(team, etcd_ca, is_kept):
    team.write(paths={"kubeconfig": "/root/team/admin.conf"})
    request = team.ask()
    (host, *_), _ = ask_hosts(replace(request, snapshot=""))
    host = replace(host, setup=replace(host.setup, paths=Paths(etcd_ca=etcd_ca)))
    (host,) = with_planned_credentials(request.origin.plan, [host])
    assert (host.setup.paths.kubeconfig == "/root/team/admin.conf") == is_kept


def test_a_silent_node_keeps_its_own_paths(team):
    team.write(nodes=[*NODES[:2], NODES[2] | {"paths": {"dataDir": "/mnt/etcd"}}], paths={"walDir": "/stale"})
    team.responder.machines = team.responder.machines[:2]
    request = replace(team.ask(), verb="init", snapshot="")
    draft = make_plan_from(request, *ask_hosts(request)).draft
    assert [node.paths for node in draft.nodes] == [Paths(), Paths(), Paths(data_dir="/mnt/etcd")]


def test_a_step_on_a_node_that_is_left_out_is_work_by_hand(team):
    team.responder.machines = team.responder.machines[:1]
    way = team.restore("wiped silent silent")
    assert load(Path(way.plan)).steps == load(team.file).steps[::2]
    assert any("by hand at after-verify: `flush-cache`" in step for step in way.steps)


def test_a_check_on_a_node_that_is_left_out_is_listed_and_halts_nothing(team):
    team.write(steps=[], verify={"checks": [{"name": "disk", "on": "m3", "run": "test-disk"}]})
    team.responder.machines = team.responder.machines[:1]
    way = team.restore("wiped silent silent")
    written = load(Path(way.plan))
    assert written.steps == ()
    assert written.verify.checks == ()
    assert any("test-disk" in step for step in way.steps)
    assert "test-disk" in Path(way.plan).read_text()


def require_advice_for_new_machines(team: Team, *options: str) -> Refused:
    request = team.ask(*options)
    seen, _ = ask_hosts(replace(request, snapshot=""))
    empty = [HostFacts(host.place, host.machine, setup=HostSetup(is_standalone=True)) for host in seen]
    with pytest.raises(Refused) as refusal:
        draft_hosts(request, empty, SnapshotCandidate())
    return refusal.value


def test_new_machines_are_planned_from_the_teams_plan(team):
    (step,) = require_advice_for_new_machines(team).next
    assert "--snapshot git/team.yaml " in step.command


def test_new_machines_from_another_source_come_with_a_word_on_the_teams_plan(team):
    (step,) = require_advice_for_new_machines(team, "--snapshot", "etcd.db").next
    assert "--snapshot etcd.db " in step.command
    assert "git/team.yaml" in step.note


@pytest.mark.parametrize(
    "choice",
    [
        pytest.param("?name=prod.db", id="by name"),
        pytest.param("?at=2026-04-09T14:00:00Z", id="by the time of the snapshot"),
        pytest.param("?until=2026-04-09T14:00:00Z", id="by a point in time"),
    ],
)
def test_new_machines_get_the_snapshot_that_the_plan_has_chosen(team, monkeypatch, choice):
    def stop(url: str, *_: object) -> None:
        raise Asked(url)

    monkeypatch.setattr("runbook.triage.plan_writing.fresh_hosts.read_backup", stop)
    team.write(snapshot={"from": f"s3://backups/prod{choice}"})
    with pytest.raises(Asked) as asked:
        team.responder.init("--fresh-hosts", "--host", "10.0.1.10", "--snapshot", "git/team.yaml")
    assert asked.value.args == (f"s3://backups/prod{choice}",)


def test_triage_does_not_lead_new_machines_to_an_old_choice_of_the_plan(team):
    team.write(snapshot={"from": "s3://backups/prod?name=prod.db"})
    (step,) = require_advice_for_new_machines(team).next
    assert "--snapshot s3://backups/prod " in step.command


def test_triage_advises_no_plan_that_init_would_take_for_a_snapshot(team):
    request = team.ask()
    plan = replace(request.origin.plan, file=team.file.rename(team.file.with_suffix(".json")))
    team.ask = lambda: replace(request, origin=replace(request.origin, plan=plan))
    (step,) = require_advice_for_new_machines(team).next
    assert "--snapshot file:///srv/backups " in step.command


def test_new_machines_keep_the_checksum_of_the_plans_file(team):
    team.write(snapshot={"from": "../etcd.db", "sha256": 64 * "a"})
    source = SnapshotCandidate(f"{team.responder.home.as_uri()}?name=etcd.db")
    draft = Draft(source=source, fresh_hosts=FreshHosts("api:6443", "api:6443", (), ()))
    team.ask().origin.write_into_restore(draft)
    assert draft.kept["snapshot"] == {"sha256": 64 * "a"}


@pytest.mark.parametrize(
    ("planned", "written", "is_told"),
    [
        pytest.param("?latest=verified", "?latest", True, id="only the plan leaves the log out"),
        pytest.param("?latest", "?latest", False, id="both apply the log"),
        pytest.param("?latest=verified", "/a.db", False, id="a single snapshot"),
    ],
)
def test_new_machines_are_told_of_a_log_that_the_plan_leaves_out(team, planned, written, is_told):
    team.write(snapshot={"from": f"s3://backups/prod{planned}"})
    source = SnapshotCandidate(f"s3://backups/prod{written}")
    draft = Draft(source=source, fresh_hosts=FreshHosts("api:6443", "api:6443", (), ()))
    team.ask().origin.write_into_restore(draft)
    assert any("--snapshot 's3://backups/prod?latest=verified'" in text for text in draft.warnings) == is_told


def test_a_worker_that_has_become_a_control_plane_is_no_worker_any_more(team):
    team.write(nodes=NODES[:2], steps=[], workers=["w1", NODES[2]["host"]])
    written = load(Path(team.restore("wiped wiped wiped", STORE, "--host", NODES[2]["host"]).plan))
    assert [worker.host for worker in written.workers] == ["w1"]


def test_new_machines_refuse_a_plan_whose_source_was_on_the_old_ones(team):
    team.write(snapshot={"from": "host://m2/opt/etcd.db"})
    result = team.responder.init("--fresh-hosts", "--host", "10.0.1.10", "--snapshot", "git/team.yaml", code=2)
    assert "host://m2/opt/etcd.db" in result.stderr
    assert not team.responder.asked


def test_silent_hosts_lead_to_new_machines_with_the_teams_plan(team):
    team.responder.machines = []
    request = team.ask()
    with pytest.raises(Refused) as refusal:
        draft_hosts(request, ask_hosts(replace(request, snapshot=""))[0], SnapshotCandidate())
    assert refusal.value.reference == "no-host-answers"
    command = refusal.value.next[-1]
    assert command.startswith("runbook init --fresh-hosts")
    assert "--host" in command
    assert "git/team.yaml" in command


def test_work_by_hand_has_the_teams_commands_unchanged(team):
    run, undo = "stop (now) ; flush-cache; echo done", "start; warm-cache"
    team.write(steps=[{"name": "flush", "at": "before-outage", "on": "m3", "run": run, "undo": undo}])
    team.responder.machines = team.responder.machines[:1]
    screen = "\n".join(format_closing("", "", team.restore("wiped silent silent").steps, Screen(80)))
    assert run in screen
    assert undo in screen


@pytest.mark.parametrize(
    "run",
    [
        pytest.param("flush\nwarm", id="two lines"),
        pytest.param("flush 'a  b'", id="two spaces in a word"),
        pytest.param("flush `date`", id="backticks"),
        pytest.param("flush --password=hunter2hunter2", id="a password"),
    ],
)
def test_a_command_that_a_screen_would_change_or_expose_stays_in_its_file(team, run):
    team.write(steps=[STEPS[1] | {"name": "cache", "run": run}])
    team.responder.machines = team.responder.machines[:1]
    way = team.restore("wiped silent silent")
    (work,) = [step for step in way.steps if '"cache"' in step]
    assert "git/team.yaml" in work
    assert "flush" not in work


@pytest.mark.parametrize(
    ("bump", "is_kept"),
    [pytest.param(10**16, True, id="above the default"), pytest.param(1000, False, id="below the default")],
)
def test_a_bump_is_never_less_than_the_teams(team, bump, is_kept):
    team.write(cluster={"bumpRevision": bump})
    written = load(Path(team.restore().plan)).as_restore.cluster.bump_revision
    assert written == bump if is_kept else written > bump


@pytest.mark.parametrize(
    ("source", "has_key", "has_endpoint"),
    [
        pytest.param(
            "s3://backups/prod?latest&until=before-delete:namespace/shop", True, True, id="the store of the plan"
        ),
        pytest.param("file:///srv/backups?latest", True, False, id="another store"),
        pytest.param("", False, False, id="no store"),
    ],
)
def test_an_undelete_opens_the_store_as_the_plan_does(team, source, has_key, has_endpoint):
    store = {"endpoint": "http://127.0.0.1:9", "region": "here"}
    team.write(snapshot={"from": "s3://backups/prod?latest", "store": store, "identityFile": "age.key"})
    request = team.ask()
    draft = draft_hosts(request, ask_hosts(request)[0], SnapshotCandidate())
    writer = PlanWriter(situation(cluster("up up up")), draft, team.out, str)
    way = writer.with_run(Way(Cure.UNDELETE, True, "why"), [Undelete("namespace/shop", source=source)], "u", "")
    (entry,) = load(Path(way.plan), repairs=True).repair
    assert entry.identity_file == (str(team.file.with_name("age.key")) if has_key else "")
    assert entry.store_endpoint == (store["endpoint"] if has_endpoint else "")
    assert entry.store_region == (store["region"] if has_endpoint else "")


def test_an_undelete_requires_the_signature_of_the_teams_plan(team):
    team.write(snapshot={"from": STORE, "require": "signed", "signedBy": [SIGNER]})
    request = team.ask()
    draft = draft_hosts(request, ask_hosts(request)[0], SnapshotCandidate())
    writer = PlanWriter(situation(cluster("up up up")), draft, team.out, str)
    way = writer.with_run(Way(Cure.UNDELETE, True, "why"), [Undelete("namespace/shop", source=STORE)], "u", "")
    assert load(Path(way.plan), repairs=True).signed_by == (SIGNER,)


@pytest.mark.slow
@pytest.mark.parametrize("source", ["member://m1", "file:///srv/etcd.db", "s3://others/prod?latest"])
def test_a_restore_from_elsewhere_records_its_fork_in_the_teams_store(team, source):
    access = {"endpoint": "http://127.0.0.1:9", "region": "eu-1", "addressing": "host"}
    team.write(snapshot={"from": "s3://backups/prod?latest", "store": access})
    store = load(team.file).as_restore.snapshot.base.store
    written = Path(team.restore(source=source).plan)
    assert load(written).as_restore.own_store == store
    assert load_with_warnings(written, snapshot="member://m2")[0].own_store == store

    team.file.write_text(written.read_text())
    assert load(Path(team.restore(source="member://m2").plan)).as_restore.own_store == store


def test_a_restore_from_the_teams_store_names_that_store_once(team):
    assert "forkStore" not in Path(team.restore().plan).read_text()


def test_a_signature_stays_required_or_its_lack_is_named(team):
    team.write(snapshot={"from": STORE, "require": "signed", "signedBy": [SIGNER]})
    assert load(Path(team.restore().plan)).as_restore.snapshot.base.signed_by == (SIGNER,)
    assert any("has no signature" in step for step in team.restore(source="file:///srv/etcd.db").steps)


def test_no_init_writes_a_restore_without_the_steps(team):
    way = team.restore("waits stopped wiped", forces_new_cluster=True)
    assert [step.verb for step in way.steps if step.command] == ["run", "triage"]
    assert way.steps[-1].command == "runbook triage git/team.yaml"


def test_a_repair_has_the_webhooks_and_leads_back_to_the_plan(team):
    request = team.ask()
    draft = draft_hosts(request, ask_hosts(request)[0], SnapshotCandidate())
    writer = PlanWriter(situation(cluster("up up stopped")), draft, team.out, str)
    way = writer.with_run(Way(Cure.RESTART, True, "why"), [repair_from_values("restart", {"target": "m3"})], "r", "")
    repair = load(Path(way.plan), repairs=True)
    assert repair.name == "prod"
    assert repair.notify == load(team.file).notify
    assert triage_command(repair) == shlex.join(["runbook", "triage", str(team.file)])


def test_options_win_and_are_repeated(team):
    request = team.ask("--host", "ops@10.0.1.12", "--jump", "gate", "--snapshot", "etcd.db")
    assert (
        repeat_with_hosts(request.hosts)
        == "runbook triage git/team.yaml --host ops@10.0.1.12 --jump gate --snapshot etcd.db"
    )
    logins = [
        (host.place.ssh.user, host.place.ssh.jump, host.place.ssh.identity_file) for host in ask_hosts(request)[0]
    ]
    assert logins == [(user, "gate", team.responder.key) for user in ("root", "root", "ops")]


@pytest.mark.parametrize(
    ("source", "backups"),
    [
        pytest.param("s3://backups/prod?latest&until=7", "s3://backups/prod", id="a store"),
        pytest.param("host://m2/opt/etcd.db", "host://m2/opt/etcd.db", id="a file on a host"),
        pytest.param("member://freshest", "", id="the data of a member"),
        pytest.param("", "", id="no source"),
    ],
)
def test_the_backups_are_those_of_the_source(team, source, backups):
    team.write(snapshot={"from": source})
    assert team.ask().snapshot == backups


def test_the_store_is_opened_with_the_plans_settings(team):
    store = {"endpoint": "http://127.0.0.1:9", "region": "here"}
    team.write(snapshot={"from": "s3://backups/prod?latest", "store": store, "identityFile": "age.key"})
    team.ask()
    assert team.key == str(team.file.with_name("age.key"))
    assert team.location.endpoint == store["endpoint"]
    assert age_keys.IDENTITY_VARIABLE not in os.environ
    assert not find_location("s3://backups/prod").endpoint


def test_a_source_that_is_gone_stops_nothing(team):
    team.write(snapshot={"from": "gone.db"})
    hosts, snapshot = ask_hosts(team.ask())
    assert len(hosts) == 3
    assert snapshot.url == ""
    assert f"{team.file.with_name('gone.db')}: it does not exist" in snapshot.damage


def test_only_a_restore_plan_is_taken(team):
    repair = {"apiVersion": "runbook/v1", "kind": "EtcdRepair", "metadata": {"name": "prod"}}
    team.file.write_text(yaml.safe_dump(repair | {"spec": {"nodes": NODES, "repair": [{"restart": "m1"}]}}))
    result = invoke("triage", str(team.file))
    assert result.exit_code == 2
    assert "allowed here: EtcdRestore" in result.output
    assert invoke("triage", str(team.file), "--facts", "facts.json").exit_code == 2


def test_advice_names_the_plan_but_not_a_runs_copy(team):
    plan, _ = load_with_warnings(Path("git/team.yaml"), snapshot="file:///other?latest")
    assert triage_command(plan) == "runbook triage git/team.yaml --snapshot file:///other"
    assert "--host root@10.0.1.10" in triage_command(load(team.file, base=team.out))


def test_a_plans_text_is_shown_as_it_is(team):
    team.write(steps=[{"name": "agree", "at": "before-controllers", "pause": "Ask `runbook triage`."}])
    assert "Ask `runbook triage`." in invoke("preview", "git/team.yaml").output


def test_triage_without_a_host_asks_for_the_plan(team, monkeypatch):
    monkeypatch.setattr("runbook.hosts.this_machine.is_control_plane", lambda: False)
    result = invoke("triage")
    assert result.exit_code == 2
    assert "runbook triage PLAN" in " ".join(result.output.split())


def test_the_directory_is_absolute_and_a_run_keeps_its_own(team):
    team.write(directory="/srv/team")
    assert load(team.file).directory == Path("/srv/team")
    assert load(team.file, base=team.out).directory == team.out
    team.write(directory="..")
    assert [problem.path for problem in validate(team.file)] == ["spec.directory"]


@pytest.mark.parametrize(
    ("run", "workspace", "adopt"),
    [
        pytest.param("prod-20260409t140000z-1a2b", "", "runbook adopt git/team.yaml", id="a run of this plan"),
        pytest.param(
            "prod-eu-20260409t140000z-1a2b", "", "runbook adopt --host root@10.0.1.10 ", id="a run of another plan"
        ),
        pytest.param(
            "prod-20260409t140000z-1a2b",
            "/elsewhere",
            "runbook adopt --host root@10.0.1.10 ",
            id="a run in another workspace",
        ),
    ],
)
def test_a_lock_leads_to_adopt_with_the_plan_if_that_finds_the_run(team, run, workspace, adopt):
    request = team.ask()
    holder = LockHolder(run, "eve@laptop", "", "", None, workspace=workspace)
    seen = [replace(host, setup=replace(host.setup, lock_holder=holder)) for host in ask_hosts(request)[0]]
    with pytest.raises(HostLocked) as refusal:
        require_unlocked(seen, request.origin.plan)
    _, takeover = refusal.value.next
    assert takeover.command.startswith(adopt)
    assert "eve@laptop" in takeover.note
