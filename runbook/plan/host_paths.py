"""How paths on a host relate to each other, by their text alone."""


def is_within(path: str, directory: str) -> bool:
    """Return True if the path is that directory, or is below it."""
    return f"{path.rstrip('/')}/".startswith(f"{directory.rstrip('/')}/")


def separate_wal_dir(data_dir: str, wal_dir: str) -> str:
    """Return the WAL directory; "" if it is the one that etcd uses without ``--wal-dir``."""
    return "" if wal_dir == f"{data_dir}/member/wal" else wal_dir
