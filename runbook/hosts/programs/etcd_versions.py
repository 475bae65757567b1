"""Differences between etcd's series, and versions with known bugs. No other module has this knowledge.

* ``etcdutl snapshot restore`` has ``--bump-revision`` and ``--mark-compacted`` since 3.5.10, and in 3.6. Each host's
  help text is checked for them. Without ``--data-dir`` 3.5 refuses, and 3.6 writes into the working directory, so it is
  always given.
* ``etcdctl snapshot status`` and ``restore`` are deprecated in 3.5. 3.6 lacks them, prints its help and exits with
  **0**. So only etcdutl is used.
* ``etcdutl snapshot status -w json`` has a ``version`` in 3.6 (``etcd.SnapshotStatus``). Its ``totalKey`` counts every
  entry of every bucket in 3.5, and live keys in 3.6, so it is only compared with 0.
* ``etcdctl endpoint hashkv -w json`` has a ``hash_revision`` in 3.6 (``etcd.HashKV``). ``etcdutl hashkv`` exists only
  in 3.6 and opens the file for writing, so it is never used.
* ``etcdctl endpoint status -w json`` has more fields in 3.6 (quota, downgrade); unused ones are not parsed.
* kubeadm's etcd.yaml has ``--experimental-initial-corrupt-check=true`` for 3.5 and
  ``--feature-gates=InitialCorruptCheck=true`` for 3.6. No step reads it; the lab writes the one for its series.
* Restored data with a WAL of the old cluster that begins with that cluster's first entries: 3.5 takes the members from
  the WAL and is healthy, as the old cluster. 3.6 takes them from the data, finds an unknown member in the WAL, and
  panics ("failed to update; member unknown") at every start. The verification accepts neither; the swap moves both.
* The tools of 3.7 are used like those of 3.6. Its server has no new flags.
* 3.7 reads no ``.snap`` file, and starts from the last snapshot record in the WAL. So a rollback copies a member's
  database and WAL together.
* 3.7.5 refuses ``--force-new-cluster`` if the database is ahead of the WAL. A rollback then takes the database alone.
* ``members.recovery.keyspace`` has the differences in what an alarm stops.

Sources: etcd's CHANGELOG-3.5.md and CHANGELOG-3.6.md, kubeadm's ``etcd/local.go``, for the members ``Recover`` in
etcd's ``membership/cluster.go``; tested with 3.5.16, 3.6.16 and 3.7.5.
"""

Version = tuple[int, int, int]

OLDEST = (3, 5, 0)
"""Earlier releases have no etcdutl, and their restore cannot raise the revision."""
BUMP_SINCE = (3, 5, 10)
"""The first etcdutl with ``--bump-revision``."""

KNOWN_BUGS: tuple[tuple[Version, Version, str], ...] = (
    ((3, 5, 0), (3, 5, 2), "data may become inconsistent after a crash"),
    ((3, 5, 0), (3, 5, 5), "a crash during defragmentation corrupts data"),
    ((3, 5, 0), (3, 5, 22), "receiving the leader's snapshot during defragmentation corrupts data"),
    ((3, 6, 0), (3, 6, 4), "receiving the leader's snapshot during defragmentation corrupts data"),
    ((3, 5, 20), (3, 5, 23), "a learner's promotion may be lost"),
)
"""First affected version, last affected version, and the bug, from etcd's changelogs."""


ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64", "ppc64le": "ppc64le", "s390x": "s390x"}
"""By machine, the architecture in the names of etcd's release files."""


def format_version(version: Version) -> str:
    """Format a version, such as 3.5.16."""
    return ".".join(map(str, version))


def known_bugs(*versions: Version) -> list[str]:
    """Return the known bugs of these versions."""
    bugs = (bug for first, last, bug in KNOWN_BUGS if any(first <= version <= last for version in versions))
    return list(dict.fromkeys(bugs))


def describe_too_old(version: str) -> str:
    """Return the sentence about a server before :data:`OLDEST`."""
    return f"etcd {version} is not supported: a restore needs etcd 3.5, which also takes the snapshots of 3.4"


def refuses_snapshot(server: tuple[int, int], snapshot: tuple[int, int]) -> bool:
    """Return True if a server of this series does not start on a restored snapshot of that series.

    From 3.6 on, etcd reads the versions in the database, and ends at a later one (``Validate`` in ``schema.go``, and
    ``MustDetectDowngrade``). 3.5 reads its version from a file that the restore writes anew.
    """
    return (3, 6) <= server < snapshot


def recommended_version(version: Version) -> Version:
    """Return a version of the series without :data:`KNOWN_BUGS`, from which etcd supports the next upgrade."""
    if version >= (3, 7, 0):
        return version
    return (3, 6, 11) if version[:2] == (3, 6) else (3, 5, 26)


def release_download(version: Version, machine: str) -> tuple[str, str]:
    """Return how to get etcdctl and etcdutl: the shell command, and the directory that it creates.

    ``machine`` is the host's, as ``uname -m`` prints it. A version with known bugs is replaced by a better one. Both
    are "" if etcd has no release for the machine.
    """
    if machine not in ARCHITECTURES:
        return "", ""
    if known_bugs(version) or version < OLDEST:
        version = recommended_version(version)
    tag = f"v{format_version(version)}"
    name = f"etcd-{tag}-linux-{ARCHITECTURES[machine]}"
    return f"curl -L https://github.com/etcd-io/etcd/releases/download/{tag}/{name}.tar.gz | tar xz", f"./{name}"
