"""Write objects, damage disks, and find the objects again. None of this uses runbook.

Each object is a ConfigMap in a namespace of its own, because a loss names all namespaces, but only the first objects.
The namespace is the object's name in a life.
"""

import json
import re
import shlex
from collections.abc import Iterable

from tests.lab.faults.rows import Row
from tests.lab.faults.triage.damage import do
from tests.support.driver.witness import takes_writes

NAME = re.compile(r"life-\d{3}")
CONTENT = "content-of-"
"""Only an object's value has this text. Journals and records have its name alone."""
DATA_DIRECTORY = "/var/lib/etcd"
MEMBER = f"{DATA_DIRECTORY}/member"
ASIDE = f"{MEMBER}.bak"

DAMAGE = {
    "destroy": f"for file in {MEMBER}/snap/db {MEMBER}/wal/*.wal; do head -c 65536 /dev/urandom > $file; done",
    "ruin the log": f"for file in {MEMBER}/wal/*.wal; do head -c 65536 /dev/urandom > $file; done",
    "ruin the database": f"head -c 65536 /dev/urandom > {MEMBER}/snap/db",
    "wipe": f"rm -r {MEMBER}",
    "move aside": f"mv {MEMBER} {ASIDE}-$(date +%s)",
}


def write_object(you: Row, name: str) -> None:
    metadata = {"name": "note", "namespace": name}
    body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"text": CONTENT + name}}
    takes_writes(you, "m1")
    you.put(f"/registry/configmaps/{name}/note", json.dumps(body))


def list_served(you: Row, hosts: Iterable[str]) -> set[str]:
    """Return the objects that the etcd of each of these hosts serves."""
    found = []
    for host in hosts:
        takes_writes(you, host)
        keys = you.etcdctl(host, "get", "--prefix", "--keys-only", "/registry/configmaps/life-")
        found.append(set(NAME.findall(keys)))
    return set.intersection(*found)


def search_files(you: Row, host: str, pattern: str) -> set[str]:
    """Return the objects whose bytes are in or below these paths, even in a file that etcd would refuse."""
    found = you.sh(host, f"grep -rhaso '{CONTENT}life-[0-9][0-9][0-9]' {pattern}", check=False)
    return set(NAME.findall(found))


def search_path(you: Row, host: str, path: str) -> set[str]:
    return search_files(you, host, shlex.quote(path))


def list_hidden_directories(you: Row, host: str) -> set[str]:
    """Return the directories that runs have left beside etcd's data."""
    return set(you.sh(host, f"find {DATA_DIRECTORY} -mindepth 1 -maxdepth 1 -name '.*'").split())


def commit(you: Row, host: str) -> None:
    """Bring the member's writes into its database, and onto its disk. Taking a snapshot commits the database."""
    takes_writes(you, host)
    you.etcdctl(host, "snapshot", "save", "/run/committed.db")
    you.sh(host, "rm /run/committed.db; sync")


def damage(you: Row, kind: str, hosts: list[str]) -> None:
    """Stop etcd on these hosts, damage their data, and let the kubelet start etcd again."""
    do(you, f"stop {' '.join(hosts)}")
    for host in hosts:
        you.sh(host, DAMAGE[kind])
    do(you, f"start {' '.join(hosts)}")


def delete_open_files(you: Row, host: str) -> None:
    """Etcd goes on serving from the files that it has open."""
    you.sh(host, f"find {MEMBER} -type f -delete")
