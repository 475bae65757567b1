"""`save`, `follow` and `prune` on one store: holds, a full store, and a plan that changes."""

import json
import subprocess
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from runbook.backup import metrics, pruning, push, save
from runbook.backup.arguments import StoreArgument
from runbook.backup.follow import service
from runbook.backup.follow.plan_file import PlanChanged, WatchedPlanFile
from runbook.backup.going_back import has_gone_back
from runbook.base.errors import Refused
from runbook.base.sshsig import load_key
from runbook.hosts.programs.identity import Identity
from runbook.plan.backup_plan import Schedule
from runbook.plan.fork import Fork
from runbook.plan.step import Result
from runbook.snapshots.stores import fork_records, hold
from runbook.snapshots.stores.base import FULL, StoreTrouble
from runbook.snapshots.stores.sidecar import SUFFIX, is_name, with_signature
from tests.support.backup_members import Differing, LockedMembers
from tests.support.backup_plan import NODES, make_backup_plan
from tests.support.memory_store import MemoryStore

AGREE = "90:a 90:a 90:a"
DIFFER = "90:ab 50:a 90:ab"
DENIED = StoreTrouble("access denied", "", "denied")


def ago(hours):
    return datetime.now(UTC) - timedelta(hours=hours)


class Members(Differing):
    """``status`` replaces values in each member's status."""

    def __init__(self, members=AGREE, dead="", **status):
        super().__init__(members)
        self.dead = dead
        self.status = status

    def _answer(self, host, asked):
        answer = super()._answer(host, asked)
        if "status" not in asked.argv:
            return answer
        (document,) = json.loads(answer.out)
        document["Status"] |= self.status
        return Result(1) if host == self.dead else Result(0, json.dumps([document]))


class Site:
    def __init__(self, home, monkeypatch):
        self.home = home
        self.store = MemoryStore()
        self.old = [self.store.put(ago(hours), 10 - hours) for hours in (3, 2, 1)]
        self.write_plan()
        choose = save.choose
        monkeypatch.setenv("RUNBOOK_STATE_DIR", str(home / "state"))
        monkeypatch.setattr(save, "connect", lambda *_: self.members)
        monkeypatch.setattr(save, "choose", lambda *given: replace(choose(*given), hosts_time=None))
        monkeypatch.setattr(save, "_capture_and_store", self._taken)
        for module in (save, service):
            monkeypatch.setattr(module, "open_store", lambda *_: self.store)

    def _taken(self, _plan, store, _baseline, chosen, _tools, at, _tell):
        facts = {"leaderless": not chosen.is_current, "kinds": {"secrets": 7, "events": 90}}
        return store.put(at, chosen.status.revision, **facts), [], ""

    def write_plan(self, last=1, **spec):
        keep = {"last": last, "daily": 0, "weekly": 0, "monthly": 0}
        usual = {"keep": keep, "store": {"url": self.home.as_uri()}, "ssh": {"knownHostsFile": "backup.yaml"}}
        self.plan = make_backup_plan(self.home, name="prod", metrics=".", **usual | spec)

    def save(self, members=AGREE, **changes):
        self.members = Members(members, **changes)
        return save.save(self.plan, print)

    def prune(self, confirm=print):
        at = StoreArgument("backup.yaml", self.plan.store, self.store, self.plan)
        return pruning.prune(at, dry_run=False, confirm=confirm, tell=print)[0]

    def follow(self, during_the_round=None):
        chain = SimpleNamespace(count=1, base=self.old[-1], head=SimpleNamespace(at=1, revision=1))
        follower = Mock(
            chain=chain, lacks_room=False, shipped_until=1, restorable_until=1, revision=1, hosts_time=lambda: None
        )
        follower.distrust = None
        follower.run_round.side_effect = during_the_round
        service.Service(WatchedPlanFile(self.plan), follower, print).loop(once=True)
        return service.METRICS.read(service.METRICS.file(self.home, "prod"))

    def metric(self, name):
        return metrics.read(metrics.file(self.home, "prod")).get(name)

    def count(self):
        return sum(map(is_name, self.store.files))


@pytest.fixture
def site(tmp_path, monkeypatch):
    return Site(tmp_path, monkeypatch)


@pytest.mark.parametrize("command", [Site.save, Site.prune, Site.follow])
def test_each_command_keeps_a_log_for_follow_keep_and_no_longer(site, command):
    expired = site.store.ship(site.store.put(ago(55), 1), 0, ago(49), 2)
    base = site.store.put(ago(49), 2, log_keep=48 * 3600)
    young = [site.store.ship(base, 0, ago(49), 2), site.store.ship(base, 1, ago(47), 3)]
    command(site)
    assert expired not in site.store.files
    assert {base.name, *young} <= set(site.store.files)
    assert site.count() == 2


def test_with_a_wrong_key_save_stores_and_prunes_but_no_metric_reports_success(site):
    for name in ("right", "wrong"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", site.home / name], check=True)
    trusted = with_signature(site.old[1], load_key(site.home / "right"))
    site.store.write(trusted.name + SUFFIX, [trusted.to_json().encode()], overwrite=True)
    site.write_plan(sign="wrong", signedBy=[(site.home / "right.pub").read_text().strip()])
    with pytest.raises(Refused) as raised:
        site.save()
    assert raised.value.reference == "signing-key-untrusted"
    assert [old.name in site.store.files for old in site.old] == [False, True, False]
    assert site.count() == 2
    assert site.metric("last_run_success") == 0
    assert site.metric("restorable_timestamp_seconds") == 0
    assert not site.metric("last_success_timestamp_seconds")


def two_logs(site, **facts):
    """Return the segments of logs that ended 100 and 50 hours ago."""
    return [site.store.ship(site.store.put(ago(hours + 1), 1, **facts), 0, ago(hours), 2) for hours in (100, 50)]


@pytest.mark.parametrize(
    ("spec", "recorded_hours", "staying", "warns"),
    [({}, 0, [True, True], True), ({}, 72, [False, True], False), ({"follow": {}}, 72, [False, False], True)],
)
def test_a_copy_of_the_plan_does_not_shorten_the_log_without_a_warning(
    site, capsys, spec, recorded_hours, staying, warns
):
    segments = two_logs(site, log_keep=recorded_hours * 3600)
    site.write_plan(**spec)
    site.prune()
    assert [name in site.store.files for name in segments] == staying
    assert ("spec.follow.keep" in capsys.readouterr().out) == warns


def test_a_clock_that_jumps_ahead_expires_no_log_without_the_hosts(site, monkeypatch):
    segments = two_logs(site, log_keep=72 * 3600)
    clock = SimpleNamespace(now=lambda _: ago(-8760), fromisoformat=datetime.fromisoformat)
    monkeypatch.setattr(pruning, "datetime", clock)
    site.prune()
    assert [name in site.store.files for name in segments] == [False, True]


def test_a_jump_of_hours_expires_no_log_either(site, monkeypatch):
    segments = two_logs(site, log_keep=51 * 3600)
    clock = SimpleNamespace(now=lambda _: ago(-2), fromisoformat=datetime.fromisoformat)
    monkeypatch.setattr(pruning, "datetime", clock)
    site.prune()
    assert [name in site.store.files for name in segments] == [False, True]


def test_a_store_whose_clock_is_behind_keeps_the_running_log(site):
    site.write_plan(follow={})
    site.store.now = ago(100)
    segment = site.store.ship(site.store.put(ago(0), 20), 0, ago(0), 30)
    site.prune()
    assert segment in site.store.files


def test_a_hold_is_stored_as_an_empty_file_if_the_store_is_full(site, monkeypatch):
    write = site.store.write

    def write_only_empty_files(name, pieces, **options):
        if any(pieces):
            raise StoreTrouble("the store is full", "", FULL)
        write(name, pieces, **options)

    monkeypatch.setattr(site.store, "write", write_only_empty_files)
    with pytest.raises(StoreTrouble):
        site.save(DIFFER)
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(site.home / "another-machine"))
    assert site.prune()["removed"] == []


def test_a_hold_that_the_store_refuses_still_stops_pruning_on_this_machine(site):
    site.store.most_files = len(site.store.files)
    with pytest.raises(StoreTrouble):
        site.save(DIFFER)
    site.follow()
    assert site.count() == 3
    assert site.save().pruned


def test_a_refused_hold_reaches_the_store_before_the_next_snapshot(site, monkeypatch):
    site.store.most_files = len(site.store.files)
    with pytest.raises(StoreTrouble):
        site.save(DIFFER)
    site.store.most_files = None
    site.save(DIFFER, dead="m2")
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(site.home / "another-machine"))
    assert site.prune()["removed"] == []


def test_under_the_alarm_corrupt_another_member_is_saved_and_nothing_is_pruned(site):
    accused = save.choose(site.plan, Members(), ago(0))
    errors = [f"memberID:{accused.status.member_id} alarm:CORRUPT "]  # every member reports every alarm
    chosen = save.choose(site.plan, Members(errors=errors), ago(0))
    assert accused.target.name not in [member.target.name for member in (chosen, *chosen.spares)]
    assert any("CORRUPT" in warning for warning in site.save(errors=errors).warnings)
    assert site.prune()["held"]
    assert site.count() == 4
    with pytest.raises(Refused):
        site.save(errors=["alarm:CORRUPT "])


def test_a_plan_that_lacks_members_ends_no_hold(site):
    site.save(DIFFER)
    site.write_plan(nodes=NODES[:1])
    assert site.save(DIFFER).pruned == ()


def test_frozen_data_does_not_displace_the_snapshots_from_before(site):
    site.write_plan(last=4)
    for _ in range(2):
        with pytest.raises(Refused):
            site.save(leader=0)
    assert site.old[0].name in site.store.files


def test_frozen_data_hides_no_snapshot_whose_log_has_a_gap(site):
    site.write_plan(last=9)
    site.store.ship(site.old[-1], 1, ago(0), 20)
    with pytest.raises(Refused):
        site.save("5:a 5:a 5:a", leader=0)
    assert site.count() == 3


def test_a_hold_binds_all_commands_until_all_members_agree(site):
    site.save(DIFFER)
    assert site.metric("members_differ") == site.metric("prune_blocked") == 1
    assert site.prune()["held"]
    assert site.follow()["prune_blocked"] == 1
    site.save(DIFFER, dead="m2")
    assert (site.count(), site.metric("members_unusable")) == (5, 1)
    site.save()
    assert (site.count(), site.metric("prune_blocked")) == (1, 0)
    assert json.loads(site.store.files["prod.hold.json"])["held"] is False


WENT_BACK = "40:a 40:a 40:a"


def require_went_back(site, members=AGREE):
    with pytest.raises(Refused) as raised:
        site.save(members)
    assert raised.value.reference == "cluster-went-back"
    return raised.value


@pytest.fixture
def newer(site):
    """The last snapshot before the cluster went back."""
    return site.store.put(ago(0.5), 80)


def test_backups_fail_and_keep_the_newer_snapshot_after_the_cluster_went_back(site, newer):
    error = require_went_back(site, WENT_BACK)
    assert error.next[0].verb == "triage"
    require_went_back(site)  # the cluster has passed its earlier revision, and the members agree
    assert site.prune()["removed"] == []
    assert newer.name in site.store.files
    assert site.count() == 6
    assert site.metric("last_run_success") == 0


def test_new_cluster_accepts_the_lost_writes(site, newer):
    require_went_back(site, WENT_BACK)
    save.save(site.plan, print, new_cluster=True)
    site.save(WENT_BACK)
    assert not hold.describe(site.store, "prod")


def test_a_bumped_revision_ends_the_hold_for_lost_writes(site, newer):
    require_went_back(site, WENT_BACK)
    site.save("1000000080:a 1000000080:a 1000000080:a")
    assert not hold.describe(site.store, "prod")


def record_restore(site, at):
    fork = Fork("prod-1", 0, int(at.timestamp()), "alice", source_revision=30, first_revision=31, in_place=True)
    site.store.write(fork_records.name_in_store(fork), [fork_records.format_record([fork])])


def test_a_recorded_restore_ends_the_hold_for_lost_writes(site, newer):
    require_went_back(site, WENT_BACK)
    record_restore(site, ago(-0.01))
    site.save()
    assert not hold.describe(site.store, "prod")


def test_a_restore_without_a_bump_is_no_reason_for_a_hold(site, newer):
    record_restore(site, ago(0.25))
    site.save(WENT_BACK)
    assert not hold.describe(site.store, "prod")


def test_an_older_restore_does_not_explain_lost_writes(site, newer):
    record_restore(site, ago(0.75))
    require_went_back(site, WENT_BACK)


def test_lost_writes_are_remembered_if_the_store_refuses_the_hold(site, newer, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(hold, "_write", Mock(side_effect=DENIED))
        require_went_back(site, WENT_BACK)
    require_went_back(site)
    assert not hold.is_marked_here(site.store, "prod")
    assert hold.read_lost_writes(site.store, "prod").snapshot == newer.name


@pytest.mark.parametrize(
    ("changes", "is_noticed"),
    [
        pytest.param({}, True, id="saved"),
        pytest.param({"revision": 80}, False, id="the same revision"),
        pytest.param({"leaderless": True}, False, id="without a leader"),
        pytest.param({"cluster_id": "b"}, False, id="restored with another token"),
        pytest.param({"identity": Identity(uid="other")}, False, id="rebuilt on the same addresses"),
        pytest.param({"cluster_id": ""}, True, id="pushed"),
        pytest.param({"cluster_id": "", "at": "2020-01-01T00:00:00Z"}, False, id="an old file is pushed"),
    ],
)
def test_which_snapshot_shows_that_the_cluster_went_back(changes, is_noticed):
    store = MemoryStore()
    previous = store.put(ago(1), 80, identity=Identity(uid="one"))
    stored = replace(store.put(ago(0), 40, identity=Identity(uid="one")), **changes)
    assert has_gone_back(stored, previous) == is_noticed


def test_a_save_removes_no_snapshot_that_an_unfinished_run_may_need(site):
    site.members = LockedMembers(journal="")
    saved = save.save(site.plan, print)
    assert (site.count(), saved.pruned) == (4, ())
    assert any("prod-1" in warning for warning in saved.warnings)
    site.save()
    assert site.count() == 1


def test_a_hold_ends_without_the_right_to_delete(site, monkeypatch):
    site.save(DIFFER)
    with monkeypatch.context() as patch:
        patch.setattr(site.store, "remove", Mock(side_effect=DENIED))
        site.save()
    assert site.metric("prune_blocked") == 1
    assert len(site.prune()["removed"]) == 4


@pytest.mark.parametrize("content", [b"", b"[]", b'{"format": "runbook/hold/v2", "held": false}'])
def test_a_hold_that_cannot_be_parsed_still_prevents_pruning(site, content):
    site.store.write("prod.hold.json", [content])
    assert site.prune()["removed"] == []


def test_a_hold_that_appears_during_the_prompt_counts(site):
    with pytest.raises(Refused):
        site.prune(lambda _: hold.place(site.store, "prod", "they differ", ago(0)))
    assert site.count() == 3


def test_a_cached_sidecar_is_read_again_before_its_snapshot_goes(site):
    site.write_plan(last=3)
    site.prune()
    site.store.reads.clear()
    site.prune()
    assert site.store.reads == ["prod.hold.json"]
    site.store.files[site.old[0].name + SUFFIX] = replace(site.old[0], damaged="rot").to_json().encode()
    site.write_plan()
    with pytest.raises(Refused):
        site.prune()
    assert [kept["name"] for kept in site.prune()["kept"]] == [site.old[2].name, site.old[0].name]


def test_credentials_that_may_not_delete_do_not_try_every_snapshot(site, monkeypatch):
    for hours in range(4, 100):
        site.store.put(ago(hours), 1)
    monkeypatch.setattr(site.store, "remove", Mock(side_effect=DENIED))
    site.save()
    assert site.store.remove.call_count < 20


def test_a_full_store_is_pruned_by_the_policy_and_no_further(site):
    site.store.most_files = len(site.store.files)
    for last, members in ((3, AGREE), (2, DIFFER)):
        site.write_plan(last)
        with pytest.raises(StoreTrouble):
            site.save(members)
        assert site.count() == 3
    assert site.save().pruned == (site.old[0].name, site.old[1].name)


def test_the_follower_prunes_nothing_if_the_plan_changes_during_a_round(site):
    site.follow(lambda: site.write_plan(last=1000))
    assert site.count() == 3


@pytest.mark.parametrize("spec", [None, {"encrypt": {"recipients": []}}, {"sign": "no-such-key"}])
def test_with_an_unusable_plan_the_follower_ships_and_prunes_nothing(site, spec):
    running = site.plan
    site.write_plan(**spec) if spec else running.file.write_text("spec: [")
    site.plan = running
    values = site.follow()
    assert (values["up"], values["plan_invalid"], values["prune_blocked"], site.count()) == (1, 1, 1, 3)
    site.write_plan(last=2)
    file = WatchedPlanFile(running)
    with pytest.raises(PlanChanged):
        file.refresh()
    assert file.backup.keep.last == 2


def test_a_full_etcd_is_saved_with_a_warning(site):
    saved = site.save(errors=["memberID:1 alarm:NOSPACE "])
    assert any("NOSPACE" in warning for warning in saved.warnings)
    assert site.metric("objects") == 7
    assert site.metric("restorable_timestamp_seconds") == saved.sidecar.taken_at.timestamp()


@pytest.mark.parametrize(("members", "count"), [(AGREE, 4), ("5:a 5:a 5:a", 3)])
def test_data_without_a_leader_is_stored_unless_it_would_hide_newer_data_and_is_no_success(site, members, count):
    site.write_plan(last=9)
    with pytest.raises(Refused) as raised:
        site.save(members, leader=0)
    assert (raised.value.reference, site.count(), site.metric("last_run_success")) == ("no-member-fit", count, 0)
    assert site.metric("restorable_timestamp_seconds") == site.old[-1].taken_at.timestamp()


def test_a_member_that_names_a_leader_but_cannot_catch_up_is_not_chosen(site):
    class Stuck(Members):
        def _answer(self, host, asked):
            return Result(1) if host != "m3" and "list" in asked.argv else super()._answer(host, asked)

    chosen = save.choose(site.plan, Stuck(), ago(0))
    assert (chosen.target.name, chosen.spares, chosen.unusable) == ("m3", (), 2)


def test_members_that_the_plan_lacks_are_counted(site):
    site.write_plan(nodes=NODES[:1])
    site.save()
    assert site.metric("members_unplanned") == 2


@pytest.mark.parametrize(("revision", "is_blocked"), [(50, False), (500, True)])
def test_a_snapshot_from_the_future_matters_only_while_it_may_be_the_newest(site, revision, is_blocked):
    future = site.store.put(ago(-8760), revision)
    saved = site.save()
    assert any(future.name in warning for warning in saved.warnings)
    assert (site.metric("prune_blocked"), site.count()) == (is_blocked, 5 if is_blocked else 2)
    assert (site.metric("restorable_timestamp_seconds") == 0) == is_blocked


@pytest.mark.parametrize(
    ("lease_age", "file_age", "size", "is_stale"),
    [(12, 2, 1e6, False), (70, 2, 1e6, True), (900, 600, 4e9, False), (86_400, 86_399, 1e6, True)],
)
def test_a_pushed_file_is_stale_if_its_leases_had_stopped_or_it_is_old(lease_age, file_age, size, is_stale):
    now = 1e9
    content = SimpleNamespace(renewed=now - lease_age, touched=(0, 0, 0, (now - file_age) * 1e9))
    assert bool(push.describe_staleness(content, size, Schedule(), now)) == is_stale
