"""A responder at a lab who has today's program and the released ones."""

import json
import os
import shutil
import signal
import subprocess

import pyrage
import yaml

from tests.lab.faults.rows import Row
from tests.lab.stories.cluster import write_note

KILLED = """
import importlib, json, os, signal, sys
journal, wanted = importlib.import_module(sys.argv.pop(1)).Journal, json.loads(sys.argv.pop(1))
append = journal.append
def append_and_die(*args, **options):
    line = append(*args, **options)
    if wanted.items() <= line.items():
        os.kill(os.getpid(), signal.SIGKILL)
    return line
journal.append = append_and_die
from importlib.metadata import entry_points
entry_points(group="console_scripts")["runbook"].load()()
"""
"""Starts a released program, and kills it as soon as a line is in its journal: a watcher would be late under load."""


class ReleaseDriver(Row):
    def typed(self, argv, code):
        """Start any program with this state directory; fails if its exit code is another one."""
        env = {**os.environ, "RUNBOOK_STATE_DIR": str(self.home / "state"), "NO_COLOR": "1"}
        env.pop("PYTHONPATH", None)  # or a released program would import today's code
        options = {"env": env, "cwd": self.home, "stdin": subprocess.DEVNULL, "timeout": 600}
        done = subprocess.run(list(map(str, argv)), capture_output=True, text=True, check=False, **options)
        assert code in (None, done.returncode), f"{argv[-4:]}: exit {done.returncode}\n{done.stdout}\n{done.stderr}"
        return done

    def released(self, release, *words, code=0):
        """Type a command of a released program; fails if its exit code is another one."""
        return self.typed([release.python().with_name("runbook"), *words], code)

    def killed(self, release, words, line):
        """Type a command of a released program, which is killed at the first journal line with these fields."""
        launcher = [release.python(), "-I", "-c", KILLED, release.journal_module, json.dumps(line)]
        self.typed([*launcher, *words], -signal.SIGKILL)

    def init(self, release, snapshot, *words):
        """Let a release write the plan of a restore."""
        self.released(release, "init", *self.logins(), f"--snapshot={snapshot}", *words, "-o", self.plan, "--force")

    def write_backup(self, **spec):
        """Write a backup plan, its empty `store`, and the `age-key.txt` that decrypts it. Return the plan."""
        key, store, file = pyrage.x25519.Identity.generate(), self.home / "store", self.home / "backup.yaml"
        self.age_key.touch(0o600)
        self.age_key.write_text(f"# A throwaway key. It decrypts only the lab's snapshot in store/.\n{key}\n")
        store.mkdir()
        restore = yaml.safe_load(self.plan.read_text())["spec"]
        spec |= {"store": {"url": f"file://{store}"}, "nodes": restore["nodes"], "ssh": restore["ssh"]}
        spec |= {"compress": True, "encrypt": {"recipients": [str(key.to_public())]}}
        plan = {"apiVersion": "runbook/v1", "kind": "EtcdBackup", "metadata": {"name": "lab"}, "spec": spec}
        file.write_text(yaml.safe_dump(plan))
        return file

    @property
    def age_key(self):
        return self.home / "age-key.txt"

    def lose_machines(self, release):
        """Let a release store a snapshot with a bundle, then empty every host. Return the snapshot's URL."""
        self.etcdctl("m1", "del", "after")
        self.put("era", "kept")
        self.released(release, "snapshot", "save", self.write_backup(bundle=True))
        for node in self.lab.nodes:
            self.sh(node.name, "kubeadm reset --force")
        return f"file://{self.home}/store?latest"

    def roll_back_without_source(self, release):
        """Let a release stage a snapshot, remove that snapshot's source, and let the release roll its run back."""
        source = self.home / "only-copy.db"
        shutil.copy(self.snapshot, source)
        self.write_plan(snapshot={"from": f"file://{source}"})
        self.released(release, "run", self.plan, "--yes", "--pause-at", "before-outage", code=4)
        source.unlink()
        self.released(release, "rollback")

    def keep_old_data(self, release):
        """Let a release restore, and write a note during the run's pause, so that `finish` keeps the old data."""
        self.released(release, "run", self.plan, "--yes", "--pause-at", "before-outage", code=4)
        write_note(self, "written during the pause")
        self.released(release, "resume")
        self.released(release, "finish", "--yes")
