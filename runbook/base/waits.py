"""The fixed waits that tests shorten, in seconds. They are no public interface: a plan has ``spec.timeouts``.

Read a wait where it is used, never into a constant or a default argument.
Only tests change one (``tests/support/waits.py``).
"""

from dataclasses import dataclass


@dataclass(slots=True)
class Waits:
    """What the program waits for, and how long."""

    # Hosts.
    shell_start: float = 30.0
    """For sudo and a shell to start; a directory service may be slow."""
    command_margin: float = 15.0
    """Added to a command's own timeout, which the host itself enforces."""
    lost_host: float = 60.0
    """For reconnecting to a lost host, unless its command's time is over sooner. A machine can reboot in that time, and
    a dead one must not prolong an outage. A later resume finds out what still runs there."""
    heartbeat: int = 5
    """Between two heartbeats while a command runs."""
    stalled_upload: int = 15
    """Without data, after which a host gives up an upload."""
    kill_grace: int = 5
    """Between SIGTERM and SIGKILL for a changing command that exceeds its timeout."""
    silence_poll: float = 0.2
    """Between two looks for hosts that have fallen silent."""
    followers_stop: int = 5
    """For the followers to stop, before etcd's leader is stopped anyway."""
    diagnosis: float = 40.0
    """For all questions of `runbook diagnose` to all hosts. Answers that are missing by then are named and left out."""

    # Snapshots and stores.
    stored_nodes: float = 45.0
    """For reading the nodes from all copies of the data. The restore works without workers, so a slow link must not
    delay the plan."""
    source_check: float = 3.0
    """For a store to show whether it still has a staged snapshot. The answer is only for a warning."""
    source_proof: float = 8.0
    """For a source to show a rollback that it still has the staged snapshot. Otherwise a host keeps its copy."""
    fork_record: float = 10.0
    """After the verification, for the hosts and the store to take the record of a restore. The run ends without it."""
    store_first_request: float = 10.0
    """How long the first request of an operation is retried: short, so that the responder soon sees an error."""
    store_transfer: float = 60.0
    """How long each request of a transfer is retried: long enough for a server to restart."""
    store_silence: float = 60.0
    """A request fails after this time without a response. Three parts at once take less at 420 kB/s."""
    store_notice: float = 15.0
    """Without activity, before the first message about a store. Each further message comes after twice the time."""

    # Output.
    first_notice: float = 2.0
    """Before the first message about a wait on a separate line."""
    next_notice: float = 10.0
    """Between two such messages."""
    redrawn_notice: float = 0.5
    """Between two such messages on a terminal, each in place of the previous one."""
    idle_reader: float = 1.0
    """Without progress, after which a command no longer waits for the reader of its output at the end."""
    last_words: float = 30.0
    """How long a command's last message waits for a reader, if nothing else depends on the command."""
    board_poll: float = 1.0
    """Between two looks of the status page at the journal."""

    # Webhooks.
    post: float = 5.0
    """Maximum duration of a post, name resolution included."""
    post_pause: float = 1.0
    """Between two tries."""
    last_posts: float = 5.0
    """How long a command waits for its posts when the run has ended."""


WAITS = Waits()
