"""The names of the hidden directories in which a run keeps etcd's data, such as ``.TAG.old``.

Released versions have left these names on disks, so they never change. ``base/name_hidden_directories.sh`` has the
names that the scripts need, and a test compares the two.
"""

from enum import Enum


class HiddenDirectory(Enum):
    """A kind of hidden directory. The value is the ending of its name."""

    RESTORING = ".restoring"
    """A snapshot is being restored here."""
    RESTORED = ".restored"
    """The restored data, until it is put in place."""
    OLD = ".old"
    """The data that was in place before."""
    DISCARDED = ".discarded"
    """The restored data, after a rollback took it away."""
    STAGING = ".new"
    """Stands in for the data directory, with the strategy ``new-directory``."""
    SOURCE = ".source"
    """A working copy of data that was set aside, from which a rollback makes its snapshot."""

    def name_for(self, tag: str) -> str:
        """Return the directory's name for this tag: a run's ID, with ``.back-N`` for a rollback that restores."""
        return f".{tag}{self.value}"

    def path_in(self, parent: str, tag: str) -> str:
        """Return the directory's path below ``parent``."""
        return f"{parent}/{self.name_for(tag)}"


def repair_tag(run_id: str, entry_index: int) -> str:
    """Return the tag of the directory into which this entry of a repair plan moves a member's data."""
    return f"{run_id}.{entry_index + 1}"


def open_database_prefix(run_id: str) -> str:
    """Return how the name begins under which a running etcd's database is saved. Its process ID and ``.old`` follow."""
    return f".{run_id}.open-"
