"""Read the users of etcd's own authentication from a database. Their password hashes are never kept."""

from runbook.snapshots.etcd_files.format.bolt import Database
from runbook.snapshots.etcd_files.format.protobuf import fields

_ROLES = 3
"""The field of ``authpb.User``."""


def roles_by_user(database: Database) -> dict[str, list[str]]:
    """Return each user's roles. A user that cannot be parsed has none. Raises NotBolt."""
    users = {}
    for name, value, _, _ in database.newest_first(b"authUsers", 1 << 16):
        try:
            roles = [role for number, role in fields(value) if number == _ROLES and isinstance(role, bytes)]
        except IndexError, ValueError:
            roles = []
        users[name.decode(errors="replace")] = [role.decode(errors="replace") for role in roles]
    return users
