"""One host in memory: files, a kubelet with its pods, and the programs that the steps call.

The kubelet is as hasty as it may be (a manifest that appears is started at once) and as slow as it may be (a manifest
that goes is acted on only when somebody waits). One that started without an API server deletes no pods, and may start
any pod whose manifest it has ever read. What etcd holds is told by the text of its files.
"""

import base64
import functools
import itertools
import json
from collections.abc import Callable
from typing import TYPE_CHECKING

from runbook.control_plane.facts.discovering.setup import READ_LOCK_SCRIPT
from runbook.control_plane.supervisors.static_pods import scripts as pod_scripts
from runbook.hosts.programs import clients, key_listing, open_database, tools
from runbook.plan.plan import Node
from runbook.plan.services import COMPONENTS
from runbook.restore import scripts
from runbook.restore.custom_steps import OWN_KUBECONFIG
from runbook.snapshots.etcd_files.wal.records import ADD_NODE
from runbook.snapshots.members import remote_database, remote_reader
from tests.support.fake.files import TORN, Files, Program
from tests.support.fake.shell import Execution, Shell
from tests.support.snapshot_file import keyspace
from tests.support.wal import LogFiles, put

if TYPE_CHECKING:
    from tests.support.fake.world import World

OWNER = "etcd-user"
MANIFEST = "kind: Pod # {name}, whole"
STATIC_PODS = tuple(f"{name}.yaml" for name in COMPONENTS)
SNAPSHOT_REVISION = 100
ENTRIES = 40
"""Entries of each member's log."""
BOOT_ID = "/proc/sys/kernel/random/boot_id"
PORTS = {"etcd": (2379, 2380, 2381), "kube-apiserver": (6443,)}


class FakeHost(Files):
    """One control-plane host."""

    def __init__(self, world: World, node: Node) -> None:
        paths = node.paths
        super().__init__(place for place in (paths.data_dir, paths.wal_dir) if place and node.is_member)
        self.world, self.node, self.name = world, node, node.name
        self.boots = 0
        self.containers: set[str] = set()
        self.pods: set[str] = set()
        """The ready sandboxes. A container that crashes is not there, and may be again at any moment."""
        self.known: set[str] = set()
        """The pods in the kubelet's memory, which it may start at any moment."""
        self.refuses = False
        """The kubelet has not seen an API server since it started."""
        self.reachable = True
        self.kubelet_restarts = 0
        self.ran: set[str] = set()
        self.checked = -1
        self.judged: tuple[int, ...] = ()
        """What the rules about data and manifests were last judged on, if they held."""
        self._lineage = (-1, "")
        self.own_programs: dict[str, Program] = {
            name.removeprefix("_run_"): getattr(self, name) for name in dir(self) if name.startswith("_run_")
        }
        self.hidden = paths.data_dir
        self.make_dirs("/var/lib")
        self.static_pods = tuple(f"{name}.yaml" for name in node.services)
        for name in self.static_pods:
            self.put(f"{paths.manifests}/{name}", MANIFEST.format(name=name))
        if node.is_member:
            self._first_data()
        self.settled()
        self.reconcile()

    def _first_data(self) -> None:
        for place in self.mounts:
            self.make_dirs(place)
        self.make_dirs(f"{self.member}/snap", OWNER)
        self.make_dirs(self.wal(), OWNER)
        self.put(f"{self.member}/snap/db", f"old {self.name}", OWNER)
        for number in (0, 1):
            self.put(f"{self.wal()}/{number}.wal", f"old {self.name}", OWNER)
        for path in (self.member, self.wal()):
            self.own(path, OWNER)

    @property
    def member(self) -> str:
        """Where the living data is."""
        return f"{self.node.paths.data_dir}/member"

    def bare(self, manifest: str) -> str:
        """A manifest without the line that a run may edit."""
        return manifest

    def wal(self) -> str:
        """Where the living WAL is."""
        return self.node.paths.wal_dir or f"{self.member}/wal"

    # Kubelet and etcd.

    def manifests(self) -> list[str]:
        """What the kubelet reads: every file that is not a dot-file."""
        found = self.children(self.node.paths.manifests)
        return [p for p in found if "/." not in p]

    def reconcile(self) -> None:
        """Start what has a manifest and does not run."""
        for path in self.manifests():
            name = path.rpartition("/")[2]
            if self.bare(self.read(path) or "") not in (
                MANIFEST.format(name=name),
                self.world.edited.get((self.name, name)),
            ):
                self.world.violation(f"{self.name}: the kubelet read half a manifest, {name}")
            container = name.removesuffix(".yaml")
            self.pods.add(container)
            self.known.add(container)
            if container not in self.containers and not self.world.crashes(self, container):
                self.containers.add(container)
                self.version += 1
                if container == "etcd":
                    self.world.etcd_starts(self)
        if self.refuses and "kube-apiserver" in self.containers and self.world.answers(self):
            self.refuses = False

    def restart_kubelet(self) -> None:
        """The new kubelet knows only the manifests that are there now. Containers keep running."""
        self.known, self.refuses = set(), True
        self.reconcile()

    def _start_late(self) -> None:
        """The crash loop ends, with the last containers that the old kubelet starts."""
        if self.name not in self.world.recovering:
            return
        self.world.recovering.remove(self.name)
        self.world.broken.remove(self.name)
        self.containers |= self.known
        self.version += 1
        if "etcd" in self.known:
            self.world.etcd_starts(self)

    def stop_unwanted(self) -> None:
        """Stop what has no manifest any more."""
        if self.refuses:
            return
        wanted = {p.rpartition("/")[2].removesuffix(".yaml") for p in self.manifests()}
        self.known &= wanted
        if not self.pods <= wanted:
            self.pods &= wanted
            self.containers &= wanted
            self.version += 1

    def reboot(self, forgets: Callable[[str], bool] = lambda _: False) -> None:
        """A power cut, and up again."""
        self.power_cut(forgets)
        self.boots += 1
        self.containers, self.pods = set(), set()
        self.restart_kubelet()

    def read(self, path: str) -> str | None:
        """The content of a file, or of the one that says which life of the host this is."""
        return f"boot-{self.boots}\n" if path == BOOT_ID else super().read(path)

    def lineage(self) -> str:
        """What data is in place: its text, or what is wrong with it."""
        if self._lineage[0] != self.version:
            self._lineage = (self.version, self._look_at_data())
        return self._lineage[1]

    def _look_at_data(self) -> str:
        db = f"{self.member}/snap/db"
        text = self.read(db)
        wals = [p for p in self.children(self.wal()) if p.endswith(".wal")]
        if text is None or not wals:
            return "nothing"
        contents = {self.read(p) for p in wals}
        if contents != {text} or TORN in text:
            return f"broken: db {text!r}, wal {sorted(map(str, contents))}"
        owners = {self.nodes[p].owner for p in (self.member, f"{self.member}/snap", db, *wals)}
        return text if owners == {OWNER} else f"wrong owner: {owners}"

    # What the data's moves must never meet.

    def will_move(self, source: str, dest: str) -> None:
        """Living data moves only while nobody runs on any host."""
        if self._living(source) or self._living(dest):
            self._nobody_runs(f"{source} moved to {dest}")

    def will_drop(self, path: str) -> None:
        """The same for its removal, which nothing of a run ever does."""
        if self._living(path):
            self.world.violation(f"{self.name}: living data removed: {path}")

    def _living(self, path: str) -> bool:
        wal = self.node.paths.wal_dir
        in_wal = bool(wal) and path.startswith(wal + "/") and path[len(wal) + 1] != "."
        return in_wal or path == self.member or path.startswith(self.member + "/")

    def _nobody_runs(self, what: str) -> None:
        for host in self.world.hosts.values():
            if host is not self and {self.name, host.name} & self.world.absent:
                continue  # an absent node is no part of the others' cluster, neither before nor when it joins
            wanted = sorted({"etcd", "kube-apiserver"} & (host.pods | host.known))
            if wanted:
                runs = "running" if host.containers.issuperset(wanted) else "wanted"
                self.world.violation(f"{self.name}: data moved under a {runs} {wanted} of {host.name}: {what}")

    # Programs.

    def program(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        """Interpret one command's real argv; a generator."""
        if argv[0] == "nice":
            argv = argv[3:]
        if argv[0] == "ionice":
            argv = argv[5:]
        if "/tools/" in argv[0]:
            if not self.exists(argv[0]):
                err.append(f"sh: {argv[0]}: not found\n")
                return self._not_found()
            argv = [argv[0].rpartition("/")[2], *argv[1:]]
        run = self.programs.get(argv[0]) or self.own_programs.get(argv[0])
        if run is None:
            raise AssertionError(f"the fake does not know {argv}")
        return run(argv, out, err)

    def _not_found(self) -> Execution:
        yield from ()
        return 127

    def _gather(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        for name in args[2::2]:
            yield
            self.put(f"{args[0]}/{name}", name, synced=True)
        return 0

    def _run_sed(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        """The search for a manifest with another name. Here, all have kubeadm's."""
        yield from ()
        assert argv[1] == "-nE"
        return 0

    def _run_sh(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        text, args = argv[2], argv[4:]
        native: dict[str, Callable[[list[str], list[str], list[str]], Execution]] = {
            scripts.AWAIT: self._await,
            scripts.CLEAR_ALARMS: self._clear_alarms,
            scripts.LEADER_LAST: self._pace,
            scripts.LOG_POSITION: self._log_position,
            scripts.LOG_WRITES: self._log_writes,
            scripts.SEND_TRANSACTION: self._send_transaction,
            scripts.SNAPSHOT_REVISION: self._at_revision,
            scripts.REVISION_NOW: self._now,
            READ_LOCK_SCRIPT: self._who_holds_it,
            pod_scripts.UNCONTAINED: self._uncontained,
            pod_scripts.LAST_WORDS: self._last_words,
            scripts.TAKE_SOURCE: self._take_source,
            scripts.UNTAKE: self._untake,
            scripts.UNTAKEN: self._untaken,
            pod_scripts.KEEP_SERVER: self._keep_server,
            scripts.SOURCE_FIGURES: self._figures,
            remote_reader.LIST_SCRIPT: self._list_log,
            remote_reader.PIECE_SCRIPT: self._piece_of_log,
            remote_database.PIECE_SCRIPT: self._piece_of_database,
            pod_scripts.READ_WITH_COPIES: self._both,
            open_database.SAVE: lambda args, out, err: self.program(args[6:], out, err),
            open_database.IF_IT_CAN_SEND: lambda args, out, err: self.program(args[2:], out, err),
            scripts.WHILE_OPEN: self._once_allowed,
            clients.ONCE_ALLOWED_SCRIPT: self._once_allowed,
            clients.WITHOUT_ETCD_SCRIPT: lambda args, out, err: self.program(args[2:], out, err),
            tools.WITH_CRICTL_SCRIPT: self._once_allowed,
            tools.RUN_SCRIPT: lambda args, out, err: self.program(args[3:], out, err),
            tools.GATHER_SCRIPT: self._gather,
            OWN_KUBECONFIG: lambda args, out, err: self.write(args[1], args[2]),
            key_listing.LIST_SCRIPT: self._list_keys,
        }
        if text in native:
            return (yield from native[text](args, out, err))
        shell = Shell(text, list(args), self)
        code = yield from shell.run()
        out += shell.out
        err += shell.err
        return code

    def _log_position(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        if data := self.read(f"{args[0]}/0.wal"):
            out.append(f"{data.replace(' ', '-')}:{self.world.client_writes[data]}\n")
        return 0

    def _log_writes(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        wal_dir, pattern, *positions = args
        data = self.read(f"{wal_dir}/0.wal") or ""
        noted = dict(position.rsplit(":", 1) for position in positions)
        shows_edits = "registry" in pattern and self.world.applied_transactions[self.lineage()]
        if shows_edits or self.world.client_writes[data] > int(noted.get(data.replace(" ", "-"), 0)):
            out.append("written\n")
        return 0

    def _send_transaction(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        """A line that writes succeeds only once, and the line after it only from then on."""
        yield
        world, line_number = self.world, int(args[1])
        lines = (self.read(args[0]) or "").splitlines()
        number = (line_number + 1) // 2
        if line_number > len(lines) or not world.answers(self) or number in world.refused_transactions:
            world.now += world.seconds_per_refusal
            return 1
        is_applied = number in world.applied_transactions[self.lineage()]
        if "\tput " not in lines[line_number - 1]:
            return 0 if is_applied else 1
        if is_applied:
            return 1
        if not self.lineage().startswith("restored"):
            world.violation(f"{self.name}: an edit was written to {self.lineage()}")
        if any("kube-apiserver" in host.containers for host in world.hosts.values() if host.name not in world.absent):
            world.violation(f"{self.name}: an edit was written although an API server runs")
        world.applied_transactions[self.lineage()].add(number)
        yield
        return 0

    def _who_holds_it(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        lock = self.read(args[0])
        if lock is not None:
            out.append(f"now 1775743260\nlife 1775743200.5\nlock {lock}")
        return 0

    def _clear_alarms(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        yield
        if not self.world.is_over_quota:
            self.world.alarms = []
        return 0

    def _uncontained(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        """Here, every process has its container."""
        yield from ()
        return 0

    def _last_words(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        out.append(self.world.last_words.get((self.name, args[0]), ""))
        return 0

    def _once_allowed(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        return self.program(args[1:], out, err)

    def _both(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        for name in args[2:]:
            texts = [self.read(f"{place}/{name}") for place in args[:2]]
            told = ["-" if t is None else f"={base64.b64encode(t.encode()).decode()}" for t in texts]
            out.append(f"{' '.join([name, *told])}\n")
        return 0

    def _pace(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        yield
        note_silence = ["rm", "-f"] if self.world.answers(self) else ["touch"]
        yield from self.program([*note_silence, "--", f"{args[1]}/etcd-silent"], out, err)
        run_dir = args[0]
        if not run_dir:
            return 0
        if self.world.answers(self):
            return (yield from self.program(["touch", "--", f"{run_dir}/etcd-answered"], out, err))
        return 4 if self.exists(f"{run_dir}/living.json") else 0

    def _await(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        for _ in range(40):
            yield
            up = "etcd" if "kubectl" not in args else "kube-apiserver"
            if not self.exists(args[0]) or (up in self.containers and self.world.answers(self)):
                return 0
        return 1

    def _take_source(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        """A snapshot of the data that was set aside, made by a throwaway etcd: here, what the text of the data says."""
        given = dict(zip(("data", "wal", "work", "out"), args, strict=False))
        if self.exists(given["out"]):
            yield
            return 0
        text = self.read(f"{given['data']}/member/snap/db")
        if text is None:
            err.append("no data to take a snapshot of\n")
            return 1
        yield
        self.put(f"{given['work']}/member/snap/db", f"copy of {text}", synced=False)
        yield
        self.put(f"{given['out']}.part", f"snapshot of {text}"[:9], synced=False)
        yield
        self.put(f"{given['out']}.part", f"snapshot of {text}", synced=True)
        yield
        yield from self.program(["rm", "-rf", "--", given["work"]], out, err)
        self.rename(f"{given['out']}.part", given["out"])
        self.sync(given["out"])
        yield
        return 0

    def _untake(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        for path in (args[0], args[1], f"{args[1]}.part"):
            yield from self.program(["rm", "-rf", "--", path], out, err)
        return 0

    def _list_keys(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        if not self.world.answers(self):
            out.append("plain\nfailed no answer\n")
            return 0
        revision = self.world.revision(self.lineage())
        created = [f"configmaps {revision} {revision} default/new-{n}\n" for n in range(self.world.new_objects)]
        out += ["plain\n", *created, f"page {revision} 1 end\n"]
        return 0

    def _untaken(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        left = [path for path in (args[0], args[1], f"{args[1]}.part") if self.exists(path)]
        out += [f"{path} is still there\n" for path in left]
        return 1 if left else 0

    def _keep_server(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        yield
        self.put(args[0], "etcd", synced=True)
        return 0

    def _figures(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        text = self.read(args[1])
        if text is None:
            return 1
        out.append(f"{self.world.sha(text)} *{args[1]}\n{len(text)}\n")
        return (yield from self.program(["etcdutl", "snapshot", "status", args[1], "-w", "json"], out, err))

    def _list_log(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        lost = self.name in self.world.logs_lost and "/." in args[0]
        if lost or self.read(f"{args[0]}/0.wal") is None:
            err.append(f"sh: cd: can't cd to {args[0]}\n")
            return remote_reader.NO_DIRECTORY
        out += [f"{len(data)} {name}\n" for name, data in self.wal_of(args[0]).items()]
        return 0

    def _piece_of_log(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        data = self.wal_of(args[0])[args[1]]
        at = int(args[2]) - 1
        out.append(base64.b64encode(data[at : at + int(args[3])]).decode())
        return 0

    def wal_of(self, directory: str) -> dict[str, bytes]:
        """A real write-ahead log for what the files of a member say: its cluster, all members, some entries."""
        text = self.read(f"{directory}/0.wal") or ""
        cluster, ids = self.world.ids(text)
        own = ids.get(self.name, 1)
        if alone := self.world.alone.get(self.name) if text.startswith("old") else None:
            return dict(_log(cluster, own, (own,), ENTRIES, alone))
        return dict(_log(cluster, own, tuple(ids.values()), self.world.committed))

    def _piece_of_database(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        """A real database that says what it has applied, and of which series it is."""
        if args[0].endswith(".wal"):
            directory, _, name = args[0].rpartition("/")
            out.append(f"{len(self.wal_of(directory)[name])}\n")
            return (yield from self._piece_of_log([directory, name, *args[1:]], out, err))
        if self.read(args[0]) is None:
            err.append(f"stat: cannot statx '{args[0]}': No such file or directory\n")
            return 1
        meta = {b"consistent_index": self.world.applied.to_bytes(8, "big")}
        puts = range(len(self.world.plan.members) + 1, self.world.applied + 1)
        history = [(revision, b"/k/%d" % index, b"v") for revision, index in enumerate(puts, 2)]
        if self.name in self.world.damaged:
            del history[5]
        if key := self.world.alone.get(self.name):
            history = [
                (index, key.encode() if index == 2 else b"/k/%d" % index, b"v") for index in range(2, ENTRIES + 1)
            ]
        data = keyspace(history, 64, meta=meta, cluster={b"clusterVersion": b"3.5.0"})
        at = int(args[1]) - 1
        out.append(f"{len(data)}\n{base64.b64encode(data[at : at + int(args[2])]).decode()}")
        return 0

    def _at_revision(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        figures = json.loads(self.read(args[0]) or "{}")
        revision = figures["revision"] + int(args[1])
        out.append(f"{revision}\n")
        if "get" in args:
            return (yield from self._compacted(args, out, err))
        return (yield from self.program([*args[2:], "--rev", str(revision)], out, err))

    def _now(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        figures = json.loads(self.read(args[0]) or "{}")
        out.append(f"{figures['revision'] + int(args[1])}\n")
        if "--cluster" in args:  # etcdctl knows that flag only after `endpoint`
            err.append("no member reports its revision\n")
            return 3
        return (yield from self.program([*args[2:], "endpoint", "hashkv", "-w", "json"], out, err))

    def _compacted(self, args: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        err.append("Error: etcdserver: mvcc: required revision has been compacted\n")
        return 1

    def _run_echo(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        out.append(" ".join(argv[1:]) + "\n")
        return 0

    def _run_printf(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        out.append(argv[1].replace("\\n", "\n") % tuple(argv[2:]))
        return 0

    def _run_date(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        out.append(f"{int(self.world.now)}\n" if argv[1] == "+%s" else "2026-04-09T14:00:00Z\n")
        return 0

    def _run_cut(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        assert argv[1:] in (["-d.", "-f1", "/proc/uptime"], ["-c", "1-8", "/proc/sys/kernel/random/uuid"])
        out.append(f"{int(self.world.now) + 100_000}\n")
        return 0

    def _run_sleep(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield
        self.world.now += float(argv[1])
        self.stop_unwanted()
        return 0

    def _run_chmod(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield
        return 0 if self.exists(argv[-1]) else 1

    def _run_command(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        return 1  # no SELinux here

    def _run_openssl(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        text = self.read(argv[-1])
        if text is None:
            return 1
        out.append(f"{self.world.sha(text)} *{argv[-1]}\n")
        return 0

    def _run_sha256sum(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        err.append(f"sha256sum: {argv[-1]}: No such file or directory\n")
        return 1

    def _run_systemctl(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield
        self.kubelet_restarts += argv[1] == "restart"
        if argv[1] in ("restart", "try-restart"):
            self._start_late()
            self.restart_kubelet()
        if "--quiet" not in argv:
            out.append("active\n")
        return 0

    def _run_ss(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        """``ss -Hltn [sport = :PORT]``, or a filter with several ports. No connection is listed."""
        yield from ()
        wanted = [word for word in argv[-1].split() if word.startswith(":")]
        for container in self.containers:
            ports = (port for port in PORTS.get(container, ()) if not wanted or f":{port}" in wanted)
            out += [f"LISTEN 0 4096 *:{port} *:*\n" for port in ports]
        return 0

    def _run_crictl(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        """``ps`` and ``pods``, as ids or JSON; ``stop`` and ``stopp``, where the kubelet does not."""
        yield from ()
        if "exited" in argv or argv[1] == "rm":
            return 0  # containers leave nothing here
        if argv[1] in ("stop", "stopp"):
            for name in (word.removeprefix("id-") for word in argv if word.startswith("id-")):
                yield
                self.containers.discard(name)
                if argv[1] == "stopp":
                    self.pods.discard(name)
            return 0
        found = self.containers if argv[1] == "ps" else self.pods
        labels = dict(word.partition("=")[::2] for before, word in itertools.pairwise(argv) if before == "--label")
        name = labels.get("component") or labels.get("io.kubernetes.container.name")
        shown = sorted(c for c in found if name in (None, c))
        if "-q" in argv:
            out += [f"id-{name}\n" for name in shown]
        elif argv[1] == "ps":
            out.append(json.dumps({"containers": [_container(name) for name in shown]}) + "\n")
        else:
            workloads = [] if labels or self.refuses else [_WORKLOAD]
            out.append(json.dumps({"items": [*map(_sandbox, shown), *workloads]}) + "\n")
        return 0

    def _run_grep(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        return 1  # no manifest here has what the scripts look for

    def _run_sed(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        return 0

    def _run_kubectl(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        assert self.node.is_api_host, f"kubectl on {self.name}, which has no API server"
        if "kube-apiserver" in self.containers and self.world.answers(self):
            out.append("ok\n")
            return 0
        err.append("The connection to the server was refused\n")
        return 1

    def _run_etcdutl(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        if argv[1:3] == ["snapshot", "status"]:
            yield
            text = self.read(argv[3])
            if text is None or not text.startswith("snapshot"):
                return 1
            revision = self.world.revision(text)
            out.append(json.dumps({"hash": 1, "revision": revision, "totalKey": 7, "totalSize": 20480}))
            return 0
        if self.world.etcdutl_fails == self.name:
            err.append("Error: no space left on device\n")
            return 1
        options = dict(itertools.pairwise(argv))
        data, token = options["--data-dir"], options["--initial-cluster-token"]
        wal = options.get("--wal-dir", f"{data}/member/wal")
        if self.below(data) or ("--wal-dir" in options and self.below(wal)):
            err.append("Error: data-dir not empty or could not be read\n")
            return 1
        bump = int(options.get("--bump-revision", 0))
        self.world.revisions[f"restored {token}"] = self.world.revision(self.read(argv[3]) or "") + bump
        self.world.origins[f"restored {token}"] = self.world.origin(self.read(argv[3]) or "")
        for text in ("half", f"restored {token}"):
            for path in (f"{data}/member/snap/db", f"{wal}/0.wal"):
                yield
                self.put(path, text, synced=False)
        return 0

    def _run_etcdctl(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        words = " ".join(argv)
        assert self.node.is_member, f"etcdctl on {self.name}, which has no member"
        if not self.world.answers(self):
            err.append("Error: context deadline exceeded\n")
            return 1
        answer = next(make for key, make in self.world.etcdctl.items() if key in words)
        out.append(answer(self, argv))
        return 0


@functools.cache
def _log(cluster: int, own: int, members: tuple[int, ...], committed: int, key: str = "") -> dict[str, bytes]:
    files = LogFiles(cluster, own).cut().snap(0, 0)
    for index, member in enumerate(members, start=1):
        files.change(index, 1, ADD_NODE, member)
    for index in range(len(members) + 1, ENTRIES + 1):
        files.entry(index, 9 if key else 2, put(key if key and index == 2 else f"/k/{index}"))
    return {name: data + bytes(512) for name, data in files.state(9 if key else 2, 1, committed).files.items()}


def _container(name: str) -> dict[str, object]:
    labels = {
        "io.kubernetes.container.name": name,
        "io.kubernetes.pod.name": f"{name}-m",
        "io.kubernetes.pod.namespace": "kube-system",
        "io.kubernetes.pod.uid": "u",
    }
    return {
        "id": f"id-{name}",
        "podSandboxId": "sandbox",
        "metadata": {"name": name, "attempt": 0},
        "image": {"image": "image"},
        "imageRef": "image",
        "state": "CONTAINER_RUNNING",
        "createdAt": "1",
        "labels": labels,
        "annotations": {},
    }


def _sandbox(name: str) -> dict[str, object]:
    return {
        "id": f"box-{name}",
        "metadata": {"name": f"{name}-m", "uid": "u", "namespace": "kube-system", "attempt": 0},
        "state": "SANDBOX_READY",
        "createdAt": "1",
        "labels": {"component": name, "tier": "control-plane"},
        "annotations": {},
        "runtimeHandler": "",
    }


_WORKLOAD = _sandbox("web") | {"labels": {}, "annotations": {"kubernetes.io/config.source": "api"}}
"""A pod from the API server. It shows that the kubelet has reached one since its start, and so deletes pods."""
