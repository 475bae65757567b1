"""Look at the data and the backups on a host. Only a restore and its plan need them."""

import contextlib
import posixpath
from dataclasses import replace

from runbook.base.shell import load
from runbook.base.untrusted import ParseError, parse_digits
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, Visit
from runbook.control_plane.facts.collectors import certificates
from runbook.control_plane.facts.discovering.cluster import has_member
from runbook.control_plane.facts.records import etcd_prefix
from runbook.control_plane.facts.records.certificates import Certificates
from runbook.control_plane.facts.records.setup import DatabaseOnDisk, FileStat
from runbook.control_plane.facts.requests import QUICK_TIMEOUT, TOOL_SEARCH_SECONDS, etcdctl
from runbook.hosts.commands import read_only_script
from runbook.hosts.programs import etcd, tools
from runbook.plan.step import Command, Result, Target
from runbook.snapshots.etcd_files.format import file_kind
from runbook.snapshots.sources.copies import search

STAT_SCRIPT = load(__file__, "file_facts", "survey.STAT")
SECRET_NAMES_SCRIPT = load(__file__, "secret_names", "survey.SECRET_NAMES")
KIND = f"f=$1\n{file_kind.LOOK_SCRIPT}"
MAX_SECRETS = 100


def parse_stats(paths: tuple[str, ...], result: Result) -> dict[str, FileStat | None]:
    """Parse the output of :data:`STAT_SCRIPT`."""
    file_stats: dict[str, FileStat | None] = {}
    for path, line in zip(paths, result.out.splitlines(), strict=False):
        match line.split(" ", 6):
            case ["-"]:
                file_stats[path] = None
            case [uid, gid, mode, user, group, _, kind] if None not in (parse_digits(uid), parse_digits(gid)):
                file_stats[path] = FileStat(int(uid), int(gid), mode, f"{user}:{group}", kind)
    return file_stats


def _collect_revision(target: Target, path: str, seconds: float) -> Collecting[int | None]:
    """Ask etcdutl for the revision of a database file. Return None if that fails.

    etcdutl opens the database read-only, and waits if etcd has it open.
    """
    words = (*tools.early_argv(target, "etcdutl"), "snapshot", "status", path, "-w", "json")
    answer = (yield {"status": Command(words, seconds + TOOL_SEARCH_SECONDS, changes=False)})["status"]
    with contextlib.suppress(ParseError):
        return etcd.parse_snapshot_status(answer.out).revision if answer.ok else None
    return None


def _collect_data(visit: Visit) -> Collecting[DatabaseOnDisk]:
    directory = visit.host_facts.setup.paths.data_dir
    database = f"{directory}/member/snap/db"
    answers = yield {"stat": read_only_script(STAT_SCRIPT, directory, database, timeout=QUICK_TIMEOUT)}
    file_stats = parse_stats((directory, database), answers["stat"])
    if visit.host_facts.statuses or not file_stats.get(database):
        return DatabaseOnDisk(file_stats)
    revision = yield from _collect_revision(visit.target, database, QUICK_TIMEOUT)
    return DatabaseOnDisk(file_stats, revision)


def named_file_collector(host: str, path: str) -> Collector:
    """Return the collector for the file of ``host://HOST/PATH``."""

    def collect(visit: Visit) -> Collecting[DatabaseOnDisk]:
        answers = yield {
            "stat": read_only_script(STAT_SCRIPT, path, timeout=QUICK_TIMEOUT),
            "kind": read_only_script(KIND, path, timeout=QUICK_TIMEOUT),
        }
        kind = file_kind.parse(dict(line.split(" ", 1) for line in answers["kind"].out.splitlines() if " " in line))
        file_stats = parse_stats((path,), answers["stat"])
        revision = yield from _collect_revision(visit.target, path, 30)
        return DatabaseOnDisk(file_stats, revision, kind)

    return Collector(
        "named_file", "the snapshot", Cost.CLUSTER, collect, lambda visit: visit.host_facts.is_called(host)
    )


def _collect_secret_names(visit: Visit) -> Collecting[dict[str, int] | None]:
    if visit.host_facts is not next((host for host in visit.known.hosts if host.statuses), None):
        return None
    prefix = etcd_prefix(visit.known.hosts)
    words = ("get", f"{prefix}/secrets/", "--prefix", f"--limit={MAX_SECRETS}", "--consistency=s")
    question = read_only_script(
        SECRET_NAMES_SCRIPT,
        *etcdctl(visit.target, *words, form="fields").unmasked_argv(),
        timeout=QUICK_TIMEOUT + TOOL_SEARCH_SECONDS,
    )
    answers = yield {"names": question}
    return parse_secret_names(answers["names"], prefix)


def parse_secret_names(result: Result, prefix: str) -> dict[str, int]:
    """Return ``namespace/name`` → creation revision of each Secret, without temporary ones."""
    revisions: dict[str, int] = {}
    name = ""
    for line in result.out.splitlines():
        word, _, value = line.partition(" ")
        if word == "key":
            name = value.removeprefix(f"{prefix}/secrets/")
        elif word == "made" and value.isdecimal() and len(value) < 20:
            revisions[name] = int(value)
        elif word == "fades":
            revisions.pop(name, None)
    return revisions


def _collect_authorities(visit: Visit) -> Collecting[Certificates | None]:
    if visit.host_facts.certificates:
        return None
    files = certificates.list_authorities(visit.target.node)
    answers = yield {"files": certificates.question(files)}
    return certificates.parse_answer(files, answers["files"])


def _collect_authorities_with_keys(visit: Visit) -> Collecting[Certificates]:
    authorities = certificates.list_authorities(visit.target.node)
    files = [replace(file, key=f"{posixpath.splitext(file.path)[0]}.key") for file in authorities]
    answers = yield {"files": certificates.question(files)}
    return certificates.parse_answer(files, answers["files"])


def _collect_backups(visit: Visit) -> Collecting[search.Listing]:
    question = search.search_command("backups", visit.host_facts.setup.paths, visit.host_facts.setup.etcd_user)
    answers = yield {"files": replace(question, parallel=True)}
    return search.Listing.parse(answers["files"])


DATA = Collector("data", "the data directory", Cost.CLUSTER, _collect_data, has_member)
SECRETS = Collector("secrets", "the names of Secrets", Cost.CLUSTER, _collect_secret_names)
AUTHORITIES = Collector("certificates", "the CAs", Cost.CLUSTER, _collect_authorities, has_member)
AUTHORITIES_WITH_KEYS = Collector("certificates", "the CAs", Cost.CLUSTER, _collect_authorities_with_keys, has_member)
"""It also shows whether the host has their keys. Of a key, only the public half leaves the host."""
BACKUPS = Collector("backups", "backups", Cost.CLUSTER, _collect_backups, if_lost=search.Listing.parse)
"""Name it after all others: a dead mount may hang."""
