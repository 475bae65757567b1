"""A cluster that is only a list of etcd's writes. The real code saves, chooses, checks and counts; a test deletes."""

import gzip
import io
import json
import sys
import tempfile
import time
import uuid
from dataclasses import dataclass
from datetime import UTC, datetime
from urllib.parse import urlsplit

from runbook.base.errors import NotFound
from runbook.control_plane.checks.asking import Survey
from runbook.control_plane.checks.surveyed import ExaminingCheck
from runbook.control_plane.facts.records import Facts
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.forks.replaced_data import ReplacedDataListing
from runbook.plan.plan_keys import values_by_key
from runbook.plan.step import Result, RunInputs
from runbook.revert.apply import cluster_objects, work
from runbook.revert.checks.afterwards import Undeleted, UndeletedWork
from runbook.revert.checks.beforehand import Undeletable
from runbook.revert.deletions.history import DeletionHistory
from runbook.revert.parcel import parcel
from runbook.revert.parcel.item import id_of
from runbook.revert.preparation import backup_search, deleted_copies, deleted_objects
from runbook.revert.preparation.deletion_sources import DeletionSources
from runbook.snapshots.members.recovery.rebuild import open_database
from runbook.triage.plan_writing import repair_writer
from tests.support import repair_plans
from tests.support.deleted_shop import key, make_object, terminating
from tests.support.snapshot_file import keyspace, revision

AHEAD = 400 * 86400
"""The host's clock is far from this machine's."""


def now(seconds=0):
    return f"{datetime.fromtimestamp(time.time() + AHEAD + seconds, UTC):%Y-%m-%dT%H:%M:%SZ}"


class World:
    def __init__(self, monkeypatch, held):
        self.writes, self.live, self.kinds, self.compacted, self.backups = [], {}, {}, 0, {}
        self.held, self.secret, self.answers = held, b"key", True
        self.put(make_object("Namespace", "kube-system"))
        monkeypatch.setattr(deleted_objects, "find_missing_login_files", lambda _: [])
        monkeypatch.setattr(deleted_objects, "_read_keys_and_secret", lambda *_: ([], self.secret))
        monkeypatch.setattr(deleted_objects, "_ask_in_thread", lambda *words: self.answer(words[-1]))
        monkeypatch.setattr(deleted_copies, "has_changed_cluster", lambda _: True)
        monkeypatch.setattr(DeletionSources, "_open_serving_history", lambda _: True)
        monkeypatch.setattr(DeletionSources, "open_history", lambda _, source, entry, **__: self.history(source, entry))

    def put(self, *objects):
        for one in objects:
            self.live[key(one)], self.kinds[id_of(one).kind] = one, one["apiVersion"]
            self.writes.append((len(self.writes) + 2, key(one), one.get("stored") or json.dumps(one).encode()))

    def delete(self, *objects):
        for one in objects:
            if one["kind"] == "Namespace":
                self.put(terminating(self.live[key(one)]))
                self.delete(*(it for it in self.live.values() if id_of(it).namespace == id_of(one).name))
            del self.live[key(one)]
            self.writes.append((len(self.writes) + 2, key(one), None))

    def compact(self):
        self.put(make_object("ConfigMap", "later", {"namespace": "kube-system"}))
        self.compacted = self.writes[-1][0]

    def database(self):
        old = {one[1]: one for one in self.writes if one[0] <= self.compacted}
        left = [one for one in self.writes if one[0] > self.compacted or (old[one[1]] is one and one[2])]
        marks = dict.fromkeys((b"scheduledCompactRev", b"finishedCompactRev"), revision(self.compacted))
        file = self.held.enter_context(tempfile.TemporaryFile(buffering=0))  # noqa: SIM115 - the fixture closes it
        file.write(keyspace(left, meta=marks if self.compacted else {}))
        return open_database(file)

    def history(self, source, entry):
        if "until=" in source:
            raise NotFound("not deleted", reference="deletion-not-found", wanted=entry.target, nearest=[])
        return DeletionHistory(self.backups.get(source) or self.database(), [])

    def ask(self, questions):
        return {host: [self.answer(one) for one in commands] for host, commands in questions.items()}

    def answer(self, command):
        words = command.argv
        if not self.answers:
            return Result(1, err="connection refused")
        if words[0] == "date":
            return Result(0, str(int(time.time()) + AHEAD))
        if cluster_objects.LOOK in words:
            return Result(0, "\n".join(self._look(words[words.index(cluster_objects.LOOK) + 3])))
        if "api-versions" in words:
            return Result(0, " ".join(self.kinds.values()))
        if "--raw" not in words:
            return Result(0)
        url = urlsplit(words[-1])
        last = url.path.rpartition("/")[2]
        if not url.query:
            return Result(0, json.dumps(next((one for one in self.live.values() if id_of(one).name == last), {})))
        items = [one for one in self.live.values() if f"{one['kind'].lower()}s" == last]
        return Result(0, json.dumps({"apiVersion": "v1", "kind": "List", "metadata": {}, "items": items}))

    def _look(self, purpose):
        if purpose:
            for tag, *fields in (line.split("\t") for line in gzip.decompress(self.packed).decode().splitlines()):
                if tag == "item" and purpose in fields[0].split(","):
                    yield f"item\t{fields[1]}"
            yield from (f"created\t{word}\t{one['metadata']['uid']}" for word, one in self.created.items())
        for kind, version in self.kinds.items():
            word, dot, group = kind.partition(".")
            yield f"served\t{kind}\t{word.lower()}s{dot}{group}\t{version}\ttrue"
        yield from (f"whole\t{json.dumps(one)}" for one in self.live.values())

    def judged(self, check, plan):
        survey = Survey(self, [cluster_objects.host_of(plan, RunInputs())], Facts(), str)
        survey.ask([check])
        answers = survey.answers(check)
        if isinstance(check, ExaminingCheck):
            answers.examine_result = check.examine(plan, RunInputs(), answers, self)
        return list(check.judge(plan, RunInputs(), answers))

    def save(self, *entries, **how):
        """Go as far as the prompt. Return its findings, by what they are about."""
        plan = repair_plans.plan("; ".join(f"undelete: {one}" for one in entries))
        self.screen = io.StringIO()
        self.plan = deleted_objects.capture_deleted_objects(plan, self.screen, **how)
        self.findings = self.judged(Undeletable(), self.plan)
        return {one.data.get("about"): one for one in self.findings}

    def undelete(self, *entries):
        found = self.save(*entries)
        self.packed = self.plan.deleted_objects
        seen = cluster_objects.parse_objects("\n".join(self._look("")))
        seen.items = parcel.read_items(self.packed)
        wanted = {item.script_name for item in work.to_create(seen)}
        self.created = {word: one for word, one in parcel.read_bodies(self.packed) if word in wanted}
        for one in self.created.values():
            one["metadata"] |= {"uid": str(uuid.uuid4()), "creationTimestamp": now()}
            self.put(one)
        self.findings += [*self.judged(Undeleted(), self.plan), *self.judged(UndeletedWork(), self.plan)]
        lines = [{"event": "finding", **vars(one)} for one in self.findings]
        self.past = RunHistory({}, lines=lines, status="complete", run_id=str(uuid.uuid4()))
        deleted_copies.record_run_outcome(self.plan, self.past)
        return found

    def rollback(self):
        self.delete(*reversed(self.created.values()))
        self.past.status = "rolled-back"
        deleted_copies.record_run_outcome(self.plan, self.past)

    def finish(self):
        deleted_copies.record_restored_objects(self.plan, RunInputs(), self.past, self)
        self.past.closed = True
        return "\n".join(deleted_copies.release_copies(self.plan, self.past))

    @property
    def not_back(self):
        return [name for one in self.findings for name in one.data.get("not_back", ())]


@dataclass(frozen=True)
class MadeDraft:
    """The hosts of `revert` and `undelete`, without a login. It renders the plan of any entries."""

    typed_source: str = ""

    def list_backups(self):
        return backup_search.HostBackups()

    def render(self, entries):
        return repair_plans.text(
            "; ".join(json.dumps(_values_of(entry))[1:-1].replace("; ", ", ") for entry in entries)
        )


def _values_of(entry):
    values = {name: value for name, value in values_by_key(entry).items() if value and name in entry.options}
    return {entry.verb: entry.target, **values}


def use_made_hosts(monkeypatch):
    """Let the commands work on hosts that have no backups, and no data that a restore has replaced."""
    monkeypatch.setattr(repair_writer, "draft_undelete", lambda request: MadeDraft(request.snapshot))
    monkeypatch.setattr(backup_search, "find_replaced_data", lambda _: ReplacedDataListing([], []))


def answer_on_terminal(monkeypatch, *answers):
    """Let the command find a terminal, on which somebody gives these answers in turn."""
    monkeypatch.setattr("click.testing._NamedTextIOWrapper.isatty", lambda stream: stream is sys.stdin, raising=False)
    monkeypatch.setattr("runbook.base.process.read_answer", iter(answers).__next__)
