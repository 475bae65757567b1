"""The answers of each host on the command line, as frozen data, and the three rounds of questions.

A round is one trip to all hosts in parallel. The second needs the etcd.yaml from the first. The third omits questions
to an etcd or API server that did not answer the second.
"""

from __future__ import annotations

import contextlib
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from urllib.parse import urlsplit

from runbook.base.text import printable
from runbook.base.untrusted import ParseError, Untrusted, from_json, from_yaml
from runbook.checks.preflight import etcd_tools
from runbook.checks.preflight.members import statuses
from runbook.cluster import api_leases, etcd, kubernetes, member_database, node_listing
from runbook.cluster.host_config import ETCD_PREFIX, ApiServerConfig, MemberConfig
from runbook.cluster.member_database import Written
from runbook.discovery import client_certificate
from runbook.discovery import questions as asks
from runbook.discovery.client_certificate import Choice
from runbook.discovery.questions import HostFiles, Stat
from runbook.hosts.commands import script
from runbook.model import host_lock
from runbook.model.network_address import host_key
from runbook.model.plan import ApiServer, Node, Paths, Plan, RunsAs, Tools
from runbook.model.sequels import ask_whole
from runbook.model.services import COMPONENTS, ETCD, STATIC_POD, SYSTEMD
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.model.transport import Hosts
from runbook.model.trouble import Cause, Trouble
from runbook.snapshots.copies import search
from runbook.snapshots.format import file_kind
from runbook.survey.cause import Problem
from runbook.survey.collectors import certificates

CERTIFICATES = {"etcd_ca": "trusted-ca-file", "etcd_cert": "cert-file", "etcd_key": "key-file"}
"""etcd's flag for each field of :class:`Paths`."""
NO_TOOL = "no usable etcdctl on the host or in its etcd container"
"""Why a member could not be asked; it may still be running."""
SAID = {
    "connection refused": "connection refused",
    "was refused": "connection refused",
    "context deadline exceeded": "no answer in time",
    "x509": "a certificate is not accepted (x509)",
    "no leader": "no leader",
}
"""Short forms of etcdctl's and kubectl's long messages."""
LOCAL = ("127.0.0.1", "localhost", "::1")


@dataclass(frozen=True)
class HostSurvey:
    """One host. ``silent``: the reason if it could not be asked; everything else is then empty.

    ``place`` is its address, under its name from the command line. ``etcd_said`` and ``api_said`` are the reasons why
    its member and its API server did not answer, ``members_said`` why the member did not list the cluster. ``dead`` is
    the last revision in a stopped member's data, a lower bound; ``written`` are the members in that data. ``disk`` has
    each path that was asked for, including the snapshot's. ``client``: the certificate for questions to etcd.
    """

    place: Node
    silent: str = ""
    looked: HostFiles = field(default_factory=lambda: HostFiles({}, {}, {}))
    holder: host_lock.Holder | None = None
    disk: Mapping[str, Stat | None] = field(default_factory=dict)
    problems: tuple[Problem, ...] = ()
    statuses: tuple[etcd.EndpointStatus, ...] = ()
    etcd_said: str = ""
    nodes: tuple[kubernetes.KubeNode, ...] = ()
    api_revision: int = 0
    api_said: str = ""
    members: etcd.MemberList | None = None
    members_said: str = ""
    everyone: tuple[etcd.EndpointStatus, ...] = ()
    dead: int | None = None
    written: tuple[Written, ...] = ()
    snapshot: int | None = None
    odd: file_kind.Kind | None = None
    """The kind of the file that was named as the snapshot, if it is not one."""
    secrets: Mapping[str, int] = field(default_factory=dict)
    kubeadm: Mapping[str, str] = field(default_factory=dict)
    files: search.Listing = field(default_factory=search.Listing)
    """What the usual places for backups have."""
    client: Choice = field(default_factory=Choice)
    api_addresses: tuple[str, ...] = ()
    """The API servers that its member's data names. Only an external etcd is asked."""
    others_prefix: str = ETCD_PREFIX
    """The ``--etcd-prefix`` of the API servers on other hosts."""
    inventory: tuple[Result, ...] = ()
    """The answers about the programs that a restore needs; see ``etcd_tools.lacks``."""
    trouble: Trouble | None = None
    """Why it is ``silent``, as data."""
    fingerprints: Mapping[str, str] = field(default_factory=dict)
    """Those of its CAs, as in a sidecar; etcd's comes first."""

    @property
    def word(self) -> str:
        """The host as typed on the command line, without the user."""
        return self.place.name

    @property
    def machine_id(self) -> str:
        """Its /etc/machine-id, "" if it has none; clones of one template may share it."""
        return self.looked.words.get("machine-id", "")

    @property
    def boot(self) -> str:
        """The boot id of its kernel; containers on one machine share it."""
        return self.looked.words.get("boot", "")

    @property
    def hostname(self) -> str:
        """Its own host name."""
        return self.looked.words.get("hostname", "")

    @property
    def addresses(self) -> frozenset[str]:
        """The global addresses of its network interfaces."""
        return frozenset(a for a in self.looked.many.get("address", ()) if a)

    @property
    def host_keys(self) -> frozenset[str]:
        """The public host keys that its sshd is configured to use, type and key."""
        return frozenset(k for k in self.looked.many.get("host-key", ()) if k)

    @property
    def member(self) -> MemberConfig | None:
        """The settings of its etcd, also if the manifest was moved to another directory."""
        member = self.looked.config.member
        return member if member and member.readable else None

    @property
    def api(self) -> ApiServerConfig | None:
        """The settings of its API server."""
        api = self.looked.config.api
        return api if api and api.readable else None

    @property
    def etcd_only(self) -> bool:
        """Whether it is the host of an external etcd: it has a member, and no trace of a control plane."""
        words = self.looked.words
        alone = self.runs_as.etcd_unit or ("standalone" in words and "kubeconfig" not in words)
        return bool(self.member and alone) and not self.api

    @property
    def has_files_of_control_plane(self) -> bool:
        """Whether it has kubeadm's admin.conf, and a kubelet's kubeconfig or the cluster's CA."""
        words = self.looked.words
        return words.get("kubeconfig", "").startswith("/etc/kubernetes/") and "standalone" not in words

    @property
    def has_unstacked_etcd(self) -> bool:
        """Whether its member is a unit, or has no API server beside it."""
        return bool(self.etcd_only or self.runs_as.etcd_unit)

    @property
    def has_etcd_manifest(self) -> bool:
        """Whether it has an etcd.yaml in place, even an invalid one."""
        return "etcd.yaml" in self.looked.files

    @property
    def runs_as(self) -> RunsAs:
        """The supervisors of its services. Without an API server, a host needs no static pods beside a unit."""
        unit = self.member.unit if self.member else ""
        pods = not self.api.unit if self.api else not unit
        return RunsAs(SYSTEMD if unit else STATIC_POD, STATIC_POD if pods else SYSTEMD, unit)

    @property
    def api_only(self) -> bool:
        """Whether it has an API server and no member, and that server names only etcd servers on other hosts."""
        return not self.member and bool(self.foreign) and len(self.foreign) == len(self.etcd_servers)

    @property
    def api_server(self) -> ApiServer:
        """Where its API server listens; kubeadm's default if the manifest does not say."""
        return (self.api.listens if self.api else None) or ApiServer()

    @property
    def name(self) -> str:
        """The member's name, "" if there is no member."""
        return self.member.name if self.member else ""

    @property
    def label(self) -> str:
        """What stands for this host after ``host://``, also if it has no member."""
        return self.name or self.place.host

    @property
    def etcd_user(self) -> int:
        """The ID of the user as whom etcd is set to run."""
        return (self.member.user or 0) if self.member else 0

    @property
    def paths(self) -> Paths:
        """The host's paths, with kubeadm's defaults for those that the manifest does not name."""
        usual, words = Paths(), self.looked.words
        paths = replace(usual, manifests=words.get("manifests", usual.manifests))
        paths = replace(paths, kubeconfig=words.get("kubeconfig", usual.kubeconfig))
        if not self.member:
            return paths
        certificates = {key: self.member.file(flag) or getattr(usual, key) for key, flag in CERTIFICATES.items()}
        certificates |= dict(zip(("etcd_cert", "etcd_key"), self.client.pair or (), strict=False))
        return replace(
            paths, data_dir=self.member.data_dir or usual.data_dir, wal_dir=self.member.wal_dir or "", **certificates
        )

    @property
    def peer_urls(self) -> tuple[str, ...]:
        """The peer URLs that its member advertises."""
        return self.member.peer_urls if self.member else ()

    @property
    def client_urls(self) -> tuple[str, ...]:
        """The client URLs that its member advertises."""
        return self.member.client_urls if self.member else ()

    @property
    def initial_cluster(self) -> dict[str, tuple[str, ...]]:
        """Name → peer URLs of the members when this one joined."""
        return self.member.initial_cluster if self.member else {}

    @property
    def etcd_servers(self) -> tuple[str, ...]:
        """The etcd servers of its API server."""
        return self.api.urls("etcd-servers") if self.api else ()

    @property
    def foreign(self) -> tuple[str, ...]:
        """The etcd servers of its API server, except this host's own member."""
        own = {*LOCAL, *self.called}
        return tuple(u for u in self.etcd_servers if host_of(u) not in own)

    @property
    def called(self) -> frozenset[str]:
        """Every known name and address: its own, its member's, and the one on the command line."""
        names = {self.hostname, self.place.host, *self.addresses}
        return frozenset({host_key(n) for n in names if n} | {host_of(u) for u in self.client_urls} - {""})

    def is_called(self, word: str) -> bool:
        """Return True for its member's name, and for any name or address of the host."""
        return word in (self.word, self.name) or host_key(word) in {*self.called, self.hostname.partition(".")[0]}

    def tool(self, name: str) -> str:
        """Return the tool's name if it is on PATH, else its absolute path; "" if it was not found."""
        return self.looked.pairs.get(f"tool {name}", "")

    @property
    def prefix(self) -> str:
        """The prefix of Kubernetes' objects in etcd."""
        return self.api.etcd_prefix if self.api else self.others_prefix


def host_of(url: str) -> str:
    """Return the host of a URL, "" if it has none."""
    try:
        return host_key(urlsplit(url if "//" in url else f"//{url}").hostname or "")
    except ValueError:
        return ""


def fingerprints_of(seen: Iterable[HostSurvey]) -> dict[str, str]:
    """Return the fingerprints of the CAs that most hosts have."""
    counted = Counter(tuple(s.fingerprints.items()) for s in seen if s.fingerprints)
    ordered = sorted(counted, key=lambda one: (counted[one], len(one), one))
    return dict(ordered[-1]) if ordered else {}


def survey(hosts: Hosts, places: Sequence[Node], snapshot: tuple[str, str] = ("", "")) -> tuple[HostSurvey, ...]:
    """Ask all hosts, in three rounds. ``snapshot``: the name of a host and the path of the snapshot on its disk."""
    got = asks.ask_first(hosts.ask, {p.name: asks.first() for p in places})
    seen = [first(p, got[p.name]) for p in places]
    if any(s.has_etcd_manifest for s in seen):  # then a unit is a package's, and no member
        seen = [replace(s, looked=replace(s.looked, units={})) for s in seen]
    targets = {s.word: target(s, len(places)) for s in seen}
    wanted = {s.word: round_two(s, targets[s.word]) for s in seen if s.member}
    wanted |= {s.word: asks.of_api_host(targets[s.word]) for s in seen if s.api_only}
    got = ask_whole(hosts.ask, wanted) if wanted else {}
    seen = [(second if s.member else _with_nodes)(s, got[s.word]) if s.word in got else s for s in seen]
    others = {s.word: target(s, len(places)) for s in seen if s.client.pair}
    targets |= others
    again = {s.word: [asks.status(others[s.word])] for s in seen if s.word in others}
    got = ask_whole(hosts.ask, again) if again else {}
    seen = [_with_status(s, got[s.word][0]) if s.word in got else s for s in seen]
    prefix = next((s.prefix for s in seen if s.api), ETCD_PREFIX)
    seen = [replace(s, others_prefix=prefix) for s in seen]
    questions = round_three(seen, targets, snapshot)
    got = ask_whole(hosts.ask, {word: list(named.values()) for word, named in questions.items()}) if questions else {}
    answers = {word: dict(zip(questions[word], results, strict=True)) for word, results in got.items()}
    return tuple(third(s, answers.get(s.word, {}), snapshot[1]) for s in seen)


def first(place: Node, results: Sequence[Result]) -> HostSurvey:
    """Parse a host's answers to the first round."""
    look, lock = results
    if look.unknown:
        return HostSurvey(place, silent=printable(look.tail()) or "no answer", trouble=look.trouble)
    looked, odd = asks.looked(look), look.trouble or Trouble("unexpected answer", Cause.SHELL_UNUSABLE)
    if looked is None and not look.ok and not look.out.strip():
        return HostSurvey(place, silent=printable(look.tail()) or f"exit code {look.code}", trouble=odd)
    if looked is None:
        said = printable(look.tail(1))[:200] or "nothing"
        return HostSurvey(place, silent=f"unexpected answer (exit code {look.code}): {said}", trouble=odd)
    if looked.words["uid"] != "0":
        said = f"commands run as user ID {looked.words['uid'][:20]}, not as root (0)"
        return HostSurvey(place, silent=said, trouble=Trouble(said, Cause.SUDO_REFUSED))
    return HostSurvey(place, looked=looked, holder=host_lock.holder(lock.out) if lock.ok else None)


def target(seen: HostSurvey, count: int) -> Target:
    """Return the host as a target without a plan, with the paths and URLs of its etcd.yaml; ``count`` hosts in all."""
    urls = seen.client_urls or ("https://127.0.0.1:2379",)
    node = replace(seen.place, paths=seen.paths, client_urls=urls, peer_urls=(), api_server=seen.api_server)
    own = Tools(seen.tool("etcdctl") or "etcdctl", seen.tool("etcdutl") or "etcdutl")
    node = replace(node, services=(ETCD,) if seen.etcd_only and seen.runs_as.etcd_unit else COMPONENTS)
    return Target(Plan("init", (node,) * count, tools=own, runs_as=seen.runs_as), RunInputs(run="init"), node)


def round_two(seen: HostSurvey, n: Target) -> list[Command]:
    """Return the second round's questions."""
    more = [*client_certificate.questions(n, _candidates(seen)), *etcd_tools.inventory(n)]
    return asks.second(n, bool(seen.looked.words.get("kubeconfig")) and not seen.etcd_only, more)


def _candidates(seen: HostSurvey) -> list[client_certificate.Pair]:
    return client_certificate.candidates(seen.paths, seen.api)


def second(seen: HostSurvey, results: Sequence[Result]) -> HostSurvey:
    """Add a host's answers to the second round."""
    disk, status, tls, files, missing, options, where, *api = results
    if disk.unknown:
        return replace(seen, etcd_said=printable(disk.tail(1)), api_said=printable(disk.tail(1)))
    seen = _with_status(seen, status)
    client = client_certificate.choose(_candidates(seen), seen.paths.etcd_ca, seen.member, tls, files)
    client = Choice() if seen.statuses or "".join(seen.client_urls[:1]).startswith("http://") else client
    seen = replace(seen, disk=asks.stats(asks.disk_paths(seen.paths), disk), client=client)
    seen = replace(seen, inventory=(missing, options, where))
    return _with_nodes(seen, api)


def _with_nodes(seen: HostSurvey, api: Sequence[Result]) -> HostSurvey:
    """Add the answer of the host's API server, if it was asked."""
    if not api:
        return replace(seen, api_said="" if seen.etcd_only else "no kubeconfig on this host")
    if not api[0].ok:
        return replace(seen, api_said=_why(api[0], "kubectl"))
    try:
        return replace(seen, nodes=node_listing.nodes(api[0].out), api_revision=_revision(api[0].out))
    except ParseError as error:
        return replace(seen, api_said=printable(error))


def _with_status(seen: HostSurvey, status: Result) -> HostSurvey:
    """Add the status of the host's own member."""
    living = statuses(status)
    said = "" if living else NO_TOOL if status.code in (126, 127) else _why(status, "etcdctl")
    return replace(seen, statuses=living, etcd_said=said)


def _revision(nodes: str) -> int:
    """Return the revision of etcd at which an API server listed the nodes; 0 if it has none. Raises ParseError."""
    return (
        Untrusted(from_json(node_listing.first_page(nodes), "NodeList"), "NodeList")
        .maybe("metadata")
        .number("resourceVersion", 0)
    )


def _why(result: Result, tool: str) -> str:
    """Return a short reason why a tool had no answer; its standard error is often a long line of JSON."""
    if result.code in (126, 127):
        return f"{tool} is not on PATH"
    if result.code == 124:
        return "no answer in time"
    found = next((known for known in SAID if known in result.err.lower()), "")
    return SAID.get(found) or printable(result.tail(1))[:200] or f"exit code {result.code}"


def round_three(
    seen: Iterable[HostSurvey], targets: Mapping[str, Target], snapshot: tuple[str, str]
) -> dict[str, dict[str, Command]]:
    """Return the third round's questions by host and name. Only the first live host gets the cluster-wide ones."""
    found: dict[str, dict[str, Command]] = {}
    once: set[str] = set()
    for s in seen:
        if s.silent:
            continue
        n, mine = targets[s.word], found.setdefault(s.word, {})
        if s.statuses:
            mine |= asks.members(n)
            if s.has_unstacked_etcd:
                mine["api addresses"] = api_leases.question(n)
            if "secrets" not in once:
                once.add("secrets")
                mine["secrets"] = asks.secrets(n, s.prefix)
        if s.member:
            mine["authorities"] = certificates.question(certificates.authorities(n.node))
        db = f"{s.paths.data_dir}/member/snap/db"
        if s.disk.get(db) and not any(e.leader for e in s.statuses):
            mine["written"] = script(member_database.NAMED, db, timeout=asks.QUICK)
            if not s.statuses:
                mine["dead"] = asks.snapshot_status(n, db, asks.QUICK)
        if s.nodes and "kubeadm" not in once:
            once.add("kubeadm")
            mine["kubeadm"] = asks.kubeadm_config(n)
        if snapshot[1] and s.is_called(snapshot[0]):
            mine["lies"] = script(asks.STAT, snapshot[1], timeout=asks.QUICK)
            mine["kind"] = script(asks.KIND, snapshot[1], timeout=asks.QUICK)
            mine["snapshot"] = asks.snapshot_status(n, snapshot[1], 30)
        # Last, also among the parallel questions: a dead mount may hang.
        mine["backups"] = replace(search.question("backups", s.paths, s.etcd_user), parallel=True)
    return found


def third(seen: HostSurvey, answers: Mapping[str, Result], snapshot: str = "") -> HostSurvey:
    """Add a host's answers to the third round; ``snapshot`` is the path that was asked for, if any."""
    if listed := answers.get("members"):
        try:
            members = etcd.member_list(listed.out) if listed.ok else None
            said = "" if members else _why(listed, "etcdctl")
        except ParseError as error:
            members, said = None, printable(error)
        seen = replace(seen, members=members, members_said=said, everyone=statuses(answers["everyone"]))
    if authorities := answers.get("authorities"):
        node = replace(seen.place, paths=seen.paths)
        with contextlib.suppress(ParseError):
            read = certificates.read(certificates.authorities(node), authorities)
            seen = replace(seen, fingerprints=certificates.fingerprints(node, read))
    if secrets := answers.get("secrets"):
        seen = replace(seen, secrets=asks.secret_names(secrets, seen.prefix))
    if leases := answers.get("api addresses"):
        seen = replace(seen, api_addresses=tuple(api_leases.addresses(leases.out.split())))
    if dead := answers.get("dead"):
        seen = replace(seen, dead=asks.revision(dead))
    if named := answers.get("written"):
        seen = replace(
            seen, written=tuple(w for line in named.out.splitlines() if (w := member_database.written(line)))
        )
    if lies := answers.get("lies"):
        seen = replace(seen, disk={**seen.disk, **asks.stats((snapshot,), lies)})
    if kind := answers.get("kind"):
        seen = replace(
            seen, odd=file_kind.parse(dict(line.split(" ", 1) for line in kind.out.splitlines() if " " in line))
        )
    if there := answers.get("snapshot"):
        seen = replace(seen, snapshot=asks.revision(there))
    if config := answers.get("kubeadm"):
        seen = replace(seen, kubeadm=_kubeadm(config))
    if lying := answers.get("backups"):
        seen = replace(seen, files=search.Listing.of(lying))
    return seen


def _kubeadm(result: Result) -> dict[str, str]:
    """Return the plain values of kubeadm's ClusterConfiguration."""
    try:
        data = Untrusted(from_json(result.out, "kubeadm-config"), "kubeadm-config").maybe("data")
        value = from_yaml(data.text("ClusterConfiguration", ""))
    except ParseError:
        return {}
    return {str(k): v for k, v in value.items() if isinstance(v, str)} if isinstance(value, dict) else {}


def missed_backups(seen: Iterable[HostSurvey]) -> list[str]:
    """Return a warning for each reason why the members' hosts may have more backups than are suggested."""
    return [text for s in seen if s.name for text in (*s.files.strangers(s.name), *s.files.gaps(s.name))]
