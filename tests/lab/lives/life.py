"""One life of a cluster, which a seed draws: writes, backups, damage, absent nodes, restores, rollbacks and `finish`.

The responder passes `--yes` everywhere, reads no warning, and does nothing by hand. After a refusal, the responder
types one of the printed commands.
"""

import json
import os
import random
import shlex
from dataclasses import dataclass, field
from itertools import takewhile
from pathlib import Path

import yaml

from runbook.lab import Lab
from tests.lab.faults.rows import Row
from tests.lab.lives import hosts
from tests.lab.lives.ledger import Fate, Ledger, Verdict
from tests.support.patience import scale_seconds

ABSENT = "m3"
MOST_REFUSALS = 3
REFUSED = 3


class DeadEnd(Exception):
    """A command has not done its job, so the life cannot go on."""


@dataclass
class Responder(Row):
    """Types commands inside the lab's network, and writes their output into `commands.log`."""

    program: Path | None = None
    """Another build's `runbook`."""
    is_in_lab_network = True

    def argv(self, *args):
        return [str(self.program), *map(str, args)] if self.program else super().argv(*args)

    def environment(self):
        return super().environment() | {"RUNBOOK_AGE_IDENTITY": str(self.identity)}

    def type(self, *words):
        """Type a command with JSON output. Return its exit code, and its events or its one document."""
        output = () if "--output" in words else ("--output", "json")  # a printed command keeps that option
        done = self.runbook(*words, *output, code=None, cwd=self.home)
        with (self.home / "commands.log").open("a") as log:
            print("$ runbook", *words, f"# exit {done.returncode}\n{done.stdout}{done.stderr}", file=log)
        if done.stdout.startswith('{"'):
            return done.returncode, [json.loads(line) for line in done.stdout.splitlines()]
        return done.returncode, [json.loads(done.stdout or "{}")]


@dataclass
class Life:
    you: Responder
    dice: random.Random
    ledger: Ledger = field(default_factory=Ledger)
    story: list[str] = field(default_factory=list)
    faults: list[str] = field(default_factory=list)
    snapshots: list[Path] = field(default_factory=list)
    open_runs: list[str] = field(default_factory=list)
    kept: set[tuple[str, str]] = field(default_factory=set)
    """The hosts and paths that `finish` has named."""
    is_node_absent: bool = False

    @property
    def plan(self):
        return self.you.home / "restore.yaml"

    @property
    def present(self):
        return [node.name for node in self.you.lab.nodes if not (self.is_node_absent and node.name == ABSENT)]

    def happens(self, chance):
        return self.dice.random() < chance

    def live(self):
        self.set_up_the_team()
        for _ in range(self.dice.choice((1, 2, 2))):
            self.go_through_an_incident()
        self.bring_node_back()
        self.finish_open_runs()

    def set_up_the_team(self):
        you = self.you
        you.lab.fill(objects=20)
        keys = ("--store", you.store, "--key", you.identity, "--metrics", you.home / "metrics")
        self.require("init", "--kind", "backup", "--name", "prod", *you.logins(), *keys, "-o", you.backup)
        self.write()
        self.back_up()
        self.require("init", "--snapshot", you.backup, "-o", self.plan)
        plan = yaml.safe_load(self.plan.read_text())
        plan["spec"]["ssh"] = {"identityFile": str(you.lab.identity), "knownHostsFile": str(you.lab.known_hosts)}
        self.plan.write_text(yaml.safe_dump(plan))

    def go_through_an_incident(self):
        self.write()
        if not self.is_node_absent and self.happens(0.4):
            self.back_up()
            self.write()
        self.break_the_cluster()
        self.restore()
        self.write()
        if self.happens(0.4):
            self.bring_node_back()
        if self.happens(0.5) and self.roll_back():
            self.write()
            if self.happens(0.4) and self.roll_back("--to-restored"):
                self.write()
        if self.happens(0.6):
            self.bring_node_back()
        if not self.is_node_absent and self.happens(0.3):
            self.finish_open_runs()

    # What happens to the cluster.

    def write(self):
        name = f"life-{len(self.ledger.acknowledged):03}"
        hosts.write_object(self.you, name)
        self.ledger.acknowledged.append(name)
        self.story.append(f"write {name}")

    def back_up(self):
        """Save a snapshot in the team's store, and another one in a file."""
        self.require("snapshot", "save", self.you.backup)
        self.snapshots.append(self.you.lab.snapshot(self.you.home / f"snapshot-{len(self.snapshots)}.db"))
        self.story.append("back up")

    def break_the_cluster(self):
        you = self.you
        served = hosts.list_served(you, self.present)
        for host in self.present:
            hosts.commit(you, host)
        in_place = {host: hosts.search_path(you, host, hosts.MEMBER) for host in self.present}
        if len(self.present) == 3 and self.happens(0.6):
            you.lab.crash(ABSENT)
            self.is_node_absent = True
            self.story.append(f"power off {ABSENT}")

        kind = self.dice.choice(("", "", "delete open files", *hosts.DAMAGE))
        victims = self.present[self.dice.choice((0, 0, 1)) :] or self.present
        if kind:
            self.story.append(f"{kind} on {', '.join(victims)}")
        if kind == "delete open files":
            for host in victims:
                hosts.delete_open_files(you, host)
        elif kind:
            hosts.damage(you, kind, victims)
            for host in victims:
                in_place[host] = hosts.search_files(you, host, f"{hosts.MEMBER}*")
            self.ledger.excuse(served.difference(*in_place.values()), Fate.DESTROYED)

    def bring_node_back(self):
        if not self.is_node_absent:
            return
        self.you.boot(ABSENT)
        self.is_node_absent = False
        self.story.append(f"boot {ABSENT}, and resume")
        self.require("resume", self.open_runs[-1], "--yes")
        self.ledger.note_served(hosts.list_served(self.you, self.present))

    # What the responder types.

    def require(self, *words):
        code, events = self.you.type(*words)
        if code != 0:
            raise DeadEnd(f"runbook {words[0]} ended with {code}: {describe_ending(events)}")
        return events

    def restore(self):
        words = ["run", self.plan, "--yes"]
        if self.is_node_absent:
            words += ["--without", ABSENT]
        if self.happens(0.4):
            words += ["--snapshot", self.dice.choice(self.snapshots)]
        for _ in range(MOST_REFUSALS + 1):
            source = words[words.index("--snapshot") + 1] if "--snapshot" in words else None
            code, events = self.replace_data(words, f"restore {Path(source).name if source else 'the latest data'}")
            if code != REFUSED:
                break
            words = self.choose_way_out(events)
        if code != 0:
            raise DeadEnd(f"the restore ended with {code}: {describe_ending(events)}")
        self.open_runs.append(events[-1]["run"])
        if source:
            self.ledger.excuse(self.list_aside() - hosts.list_served(self.you, self.present), Fate.LEFT_ASIDE)

    def choose_way_out(self, events):
        """Return one of the restores that a refusal has printed. The responder overrules no check."""
        printed = [shlex.split(line) for line in events[-1].get("next", ()) if line.startswith("runbook run ")]
        ways = [words[1:] for words in printed if "--ignore-check" not in words]
        if not ways:
            raise DeadEnd(f"the refusal has no way out: {describe_ending(events)}")
        words = self.dice.choice(ways)
        return words if "--yes" in words else [*words, "--yes"]

    def roll_back(self, *options):
        """Return False if runbook refuses, as it does if the old data is destroyed."""
        words = ["rollback", self.open_runs[-1], "--discard-writes", "--yes", *options]
        code, events = self.replace_data(words, " ".join(("roll back", *options)))
        if code not in (0, REFUSED):
            raise DeadEnd(f"the rollback ended with {code}: {describe_ending(events)}")
        return code == 0

    def replace_data(self, words, title):
        code, events = self.you.type(*words)
        self.story.append(title if code == 0 else f"{title} ({name_refusal(events)})")
        if code == 0:
            self.ledger.excuse(list_shown_loss(events), Fate.LISTED)
            self.ledger.note_served(hosts.list_served(self.you, self.present))
        return code, events

    def finish_open_runs(self):
        self.dice.shuffle(self.open_runs)
        while self.open_runs:
            events = self.require("finish", self.open_runs.pop(), "--yes")
            self.kept |= {(kept["host"], kept["path"]) for kept in events[-1].get("kept") or ()}
            self.story.append("finish")

    # The end.

    def list_aside(self):
        return set().union(*(hosts.search_files(self.you, host, f"{hosts.ASIDE}*") for host in self.present))

    def judge(self):
        kept = set().union(*(hosts.search_path(self.you, host, path) for host, path in self.kept))
        return self.ledger.judge(served=hosts.list_served(self.you, self.present), kept=kept, aside=self.list_aside())

    def let_a_colleague_clean_up(self):
        """Whatever is left must have been named, and somebody who has only the plan can remove it."""
        self.faults += [f"{host} has {path}, which finish did not name" for host, path in self.list_left() - self.kept]
        if self.kept:
            colleague = self.you.home / "colleague"
            colleague.mkdir()
            self.you.home = colleague
            self.require("finish", colleague.parent / "restore.yaml", "--discard-kept", "--yes")
            self.faults += [f"{host} still has {path} after --discard-kept" for host, path in self.list_left()]

    def list_left(self):
        return {(host, path) for host in self.present for path in hosts.list_hidden_directories(self.you, host)}


def list_shown_loss(events):
    """Return the objects that a command has named before it began to stop anything."""
    before_the_outage = takewhile(lambda event: not str(event.get("step")).startswith("Stop"), events)
    return set(hosts.NAME.findall(json.dumps(list(before_the_outage))))


def name_refusal(events):
    checks = {event["check"] for event in events if event.get("severity") == "blocks"}
    return ", ".join(sorted(checks)) or events[-1].get("reference")


def describe_ending(events):
    return f"{events[-1].get('reference')}: {events[-1].get('message')}"


def play(seed, home, program=None):
    """Boot a lab, live the seed's life on it, and judge it. ``home`` keeps the commands' output."""
    dice = random.Random(seed)  # noqa: S311 - not for secrets
    name = f"lives{os.getpid()}"
    try:
        lab = Lab.up(name, nodes=dice.choice((1, 3, 3)), wait=scale_seconds(180))
        life = Life(Responder(lab, home, program=program), dice, story=[f"{len(lab.nodes)} nodes"])
        fates = {}
        try:
            life.live()
            fates = life.judge()
            life.let_a_colleague_clean_up()
        except DeadEnd as dead_end:
            life.faults.append(str(dead_end))
    finally:
        Lab(name).down()
    return Verdict(life.story, fates, life.faults)
