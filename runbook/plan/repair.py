"""What the program knows of any repair. The repairs themselves are in ``repairs.py``."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar, Protocol


class _Host(Protocol):
    @property
    def name(self) -> str: ...


class EnclosingPlan(Protocol):
    """What an entry may ask of the plan that holds it."""

    @property
    def repair(self) -> Sequence[Repair]:
        """All entries."""

    @property
    def members(self) -> Sequence[_Host]:
        """The nodes with an etcd member."""

    @property
    def api_hosts(self) -> Sequence[_Host]:
        """The nodes with an API server."""

    @property
    def endpoint(self) -> str:
        """Where clients shall reach the API; "" if the plan does not say."""

    @property
    def is_stacked(self) -> bool:
        """True if each API server uses only the member on its own host."""


@dataclass(frozen=True)
class Repair:
    """One entry of a plan's ``spec.repair``.

    A subclass says what it does and what it needs. The rules of plans, the checks and the preview go by that, so they
    cover a new repair without knowing it. The fields here are the options that several repairs share.
    """

    target: str
    manifest_from: str = ""
    """Where etcd.yaml is, if somebody has moved it out of the kubelet's directory."""
    config_file: str = ""
    """etcd's configuration file on the host. With one, the flags in the manifest have no effect."""
    then_start: tuple[str, ...] = ()
    """Nodes whose etcd refuses to start while the target's answers with other data."""
    keep_history: str = ""
    """The node whose database is copied first, so that a recent deletion can still be undone after a compaction."""

    verb: ClassVar[str]
    """The key of the entry, whose value is ``target``."""
    noun: ClassVar[str] = "repair"
    """What messages call a run with such entries."""
    question: ClassVar[str] = "Repair this cluster?"
    options: ClassVar[tuple[str, ...]] = ()
    """The further keys that the entry takes."""
    title: ClassVar[str] = "{verb} {target}"

    # What it needs
    names_node: ClassVar[bool] = True
    """The target may be a node's name."""
    needs_host: ClassVar[bool] = True
    """The target must be a node of the plan, and its host must answer."""
    fits_api_host: ClassVar[bool] = False
    """The target may be a host that has an API server, but no member."""
    needs_member: ClassVar[bool] = False
    """The target must be a member at this point of the plan."""
    needs_snapshot: ClassVar[bool] = False
    """It changes etcd without an undo, so a snapshot comes first."""
    needs_own_plan: ClassVar[bool] = False
    """Its plan has no other kind of repair, apart from fences."""
    may_repeat: ClassVar[bool] = False
    """Several entries may have the same target."""

    # What it does
    removes_member: ClassVar[bool] = False
    """The target leaves the member list."""
    adds_member: ClassVar[bool] = False
    """The target joins the member list, with new data."""
    fences_host: ClassVar[bool] = False
    """The target stays stopped. That is urgent, so its host may be in any state."""
    revives_etcd: ClassVar[bool] = False
    """The repair has failed unless the target's etcd serves afterwards."""
    concerns_whole_host: ClassVar[bool] = False
    """It concerns all services of the host, and leaves them their data."""
    renews_certificates: ClassVar[bool] = False
    """The host's certificates are valid afterwards, so the checks accept expired ones."""
    reissues_certificates: ClassVar[bool] = False
    """The host gets the cluster's CAs and new pairs, so the checks accept any flaw of those files."""
    readdresses: ClassVar[bool] = False
    """The target's settings and its entry in the member list may have another address than the plan."""
    changes_hosts: ClassVar[bool] = True
    """False if it only sends requests to the Kubernetes API, so that no check of etcd or of a service concerns it."""
    verifies_hosts: ClassVar[bool] = True
    """The services on its hosts are checked at the end."""

    # What people are told
    kept_on_hosts: ClassVar[str] = "old data, old files and any snapshot"
    """What stays on the hosts until ``finish``; "" for nothing."""
    remains_after_undo: ClassVar[str] = ""
    """What may remain although its steps are undone."""
    may_interrupt_api: ClassVar[bool] = True
    """Whether the Kubernetes API stays up depends on the number of members, which the preview then explains."""

    def __str__(self) -> str:
        return self.title.format(verb=self.verb, target=self.target)

    @property
    def node(self) -> str:
        """The node or member that it concerns; "" if the target is something else."""
        return self.target if self.names_node else ""

    @property
    def required_hosts(self) -> tuple[str, ...]:
        """The nodes that it cannot do without, apart from ``then_start``."""
        return (self.target,) if self.needs_host else ()

    @property
    def needs_quorum(self) -> bool:
        """True if it sends requests to etcd, through another member that serves."""
        return False

    @property
    def redirects(self) -> bool:
        """True if the other hosts, the workers and the ConfigMaps are told where the API is afterwards."""
        return self.readdresses

    @property
    def old_address(self) -> str:
        """The address that the target gives up, if the plan names it."""
        return ""

    @property
    def changes_members(self) -> bool:
        """True if it changes the member list, and sets the target's data aside."""
        return self.removes_member or self.adds_member

    @property
    def disarmed_alarm(self) -> str:
        """The alarm that must be off afterwards; "" for none."""
        return ""

    @property
    def discards_history(self) -> bool:
        """True if a person has chosen to give up the writes that only the target has."""
        return False

    @property
    def other_data_dir(self) -> str:
        """The directory on which the target's etcd runs afterwards, if a person has allowed another one."""
        return ""

    @property
    def may_start_etcd(self) -> bool:
        """True if it may start the target's etcd, if only by starting the kubelet."""
        return self.revives_etcd

    @property
    def restarts_api(self) -> bool:
        """True if it stops the target's API server, and starts it again on the same etcd."""
        return False

    @property
    def leaves_stopped(self) -> bool:
        """True if the target is not meant to work afterwards, unless another entry makes it join."""
        return self.fences_host

    @property
    def defragments(self) -> bool:
        """True if each member writes its database anew, and pauses meanwhile."""
        return False

    def stopped_services(self, plan: EnclosingPlan) -> tuple[str, ...]:
        """Return the services that it stops on the target's host, and waits for."""
        return ()

    def describe_impact(self, plan: EnclosingPlan) -> Iterator[str]:
        """Yield what clients notice, for the preview and the question."""
        yield from ()

    def with_local_files(self, change: Callable[[str], str]) -> Repair:
        """Return the entry with each path or URL that may be on the responder's machine passed through ``change``."""
        return self

    def complete_from_plan(self, plan: EnclosingPlan, base: Path) -> Repair:
        """Return the entry with what depends on its plan. Relative paths on this machine begin at ``base``."""
        return self

    def find_fault(self) -> str | None:
        """Return what is wrong with its target or its options, beyond the schema; None if nothing is."""
        return None

    def why_unfit_for_units(self, *, etcd_unit: bool, api_unit: bool) -> str | None:
        """Return why it is impossible where these services are systemd units; None if it is possible."""
        return None

    def why_misplaced(self, earlier: Sequence[Repair]) -> str | None:
        """Return why it cannot follow these entries, by a rule of its own; None if it can."""
        return None
