"""Each source of an earlier state serves `undelete`, `revert --to` and `revert --change`.

Every object has three versions: the one in the backup, the last right one, and the mistake. The last right one must
come back.
"""

import json
import shlex
from dataclasses import dataclass
from datetime import UTC, datetime

import pytest
import yaml

from tests.support.driver.lab import LabDriver
from tests.support.following_advice import reference_of

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.gate("labs", most=2)]
COMMANDS = ("undelete", "to", "change")
"""Each command has a namespace of this name, with one ConfigMap."""


class Source:
    """etcd's own history. The other sources begin where it ends."""

    url = ""

    def __init__(self, you: LabDriver) -> None:
        self.you = you

    def list_options(self):
        return self.you.logins()

    def back_up(self):
        """Runs before the last right version is written."""

    def forget_history(self, commands):
        """Runs after the mistakes."""

    def compact(self):
        self.you.put("later", "work")
        self.you.etcdctl("m1", "compact", "--physical", str(self.you.revision("m1")))


class SavedCopy(Source):
    def forget_history(self, commands):
        for words in commands.values():
            self.you.runbook(*words, code=None)  # there is no terminal, so it only saves the objects
        self.compact()


class FileOnHost(Source):
    url = "host://m1/var/backups"

    def back_up(self):
        self.you.sh("m1", "mkdir -p /var/backups")
        self.you.etcdctl("m1", "snapshot", "save", "/var/backups/etcd-snapshot.db")

    def forget_history(self, commands):
        self.compact()


class FileInPlan(Source):
    url = "file://"

    def list_options(self):
        return [f"--plan={self.you.plan}"]

    def back_up(self):
        self.you.lab.snapshot(self.you.snapshot)
        self.you.write_plan()

    def forget_history(self, commands):
        self.compact()


class Store(FileInPlan):
    def back_up(self):
        you = self.you
        you.store.mkdir()
        you.write_backup(follow={"every": "1s"})
        you.save()
        you.write_plan(snapshot={"from": f"file://{you.store}?latest", "identityFile": str(you.identity)})


class StoreWithShippedLog(Store):
    def back_up(self):
        super().back_up()
        self.you.runbook("snapshot", "follow", self.you.backup, "--once")

    def forget_history(self, commands):
        self.you.runbook("snapshot", "follow", self.you.backup, "--once")
        self.compact()


class OldData(Source):
    """A restore has kept the mistakes, and has compacted everything before them. So only its old data will do."""

    def forget_history(self, commands):
        self.you.lab.snapshot(self.you.snapshot)
        self.you.runbook("run", self.you.write_plan(verify={}), "--yes")


@dataclass
class Note:
    you: LabDriver
    namespace: str

    @property
    def key(self):
        return f"/registry/configmaps/{self.namespace}/note"

    def write(self, text, manager="kubectl-create"):
        """Write a version, as an API server would store it, and return its revision."""
        fields = {"f:data": {"f:text": {}}}
        entry = {"manager": manager, "operation": "Update", "apiVersion": "v1", "fieldsType": "FieldsV1"}
        entry |= {"fieldsV1": fields, "time": f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}"}
        metadata = {"name": "note", "namespace": self.namespace, "uid": self.namespace, "managedFields": [entry]}
        body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"text": text}}
        answer = self.you.etcdctl("m1", "put", "--write-out=json", self.key, json.dumps(body))
        return json.loads(answer)["header"]["revision"]

    def read(self):
        stored = self.you.get("m1", self.key)
        return json.loads(stored)["data"]["text"] if stored.strip() else ""


def type_and_keep_related(you, words):
    """The set-up of a new lab is only seconds before the mistake, so a revert may ask about it."""
    done = you.runbook(*words, "--yes", code=None)
    if reference_of(done) == "related-changes":
        _, *keeping = shlex.split(done.next[-1].command)
        done = you.runbook(*keeping, "--yes", code=None)
    assert done.returncode == 0, done.stderr


def read_last_source(you):
    newest = max((you.home / "state" / "plans").iterdir(), key=lambda file: file.stat().st_mtime)
    return yaml.safe_load(newest.read_text())["spec"]["repair"][0].get("from", "")


@pytest.mark.parametrize("kind", [SavedCopy, Source, StoreWithShippedLog, Store, FileInPlan, FileOnHost, OldData])
def test_each_command_gets_the_last_right_version(fresh_lab, tmp_path, kind):
    you = LabDriver(fresh_lab(nodes=1), tmp_path)
    you.is_in_lab_network = True
    source = kind(you)
    notes = {name: Note(you, name) for name in COMMANDS}
    for name, note in notes.items():
        namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
        you.put(f"/registry/namespaces/{name}", json.dumps(namespace))
        note.write("in the backup")
    source.back_up()
    before = max(note.write("right") for note in notes.values())
    you.etcdctl("m1", "del", notes["undelete"].key)
    notes["to"].write("wrong", "kubectl-edit")
    number = notes["change"].write("wrong", "argocd-controller")
    commands = {
        "undelete": ["undelete", "cm/undelete/note", *source.list_options()],
        "to": ["revert", "cm/to/note", f"--to={before}", *source.list_options()],
        "change": ["revert", f"--change={number}", *source.list_options()],
    }
    source.forget_history(commands)

    for name, words in commands.items():
        assert notes[name].read() != "right", name
        type_and_keep_related(you, words)
        assert notes[name].read() == "right", name
        assert read_last_source(you).startswith(source.url), name
