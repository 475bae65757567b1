"""The repairs, one class each, and their form in a journal. Their steps are in ``repair/steps``."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from os.path import expanduser
from pathlib import Path
from typing import Any, ClassVar
from urllib.parse import unquote

from runbook.base.plain_data import Form, Forms, to_plain
from runbook.base.text import listed
from runbook.plan.object_name import parse_object
from runbook.plan.plan_keys import derived_from, key
from runbook.plan.recovery_url import is_before, parse_recovery
from runbook.plan.repair import EnclosingPlan, Repair
from runbook.plan.repair_order import fenced_nodes, nodes_discarding_writes
from runbook.plan.revision_list import RevisionList
from runbook.plan.services import API_AND_CONTROLLERS, COMPONENTS, CONTROLLERS, ETCD

NOSPACE, CORRUPT = "NOSPACE", "CORRUPT"
ALL_OBJECTS = "/registry/"
"""The target of a revert that only its two moments limit."""
_HOST_OPTIONS = ("manifestFrom", "configFile", "keepHistory")
_ONE_AT_A_TIME_NOTICE = "one API server is stopped at a time, and the requests to that host fail meanwhile"


class Restart(Repair):
    """Start what is stopped on a host."""

    verb, options = "restart", _HOST_OPTIONS
    fits_api_host = needs_member = True
    revives_etcd = concerns_whole_host = True


@dataclass(frozen=True)
class _CertificateRepair(Repair):
    files_only: bool = False
    """Nothing is started or restarted."""

    options = (*_HOST_OPTIONS, "filesOnly")
    fits_api_host = True
    concerns_whole_host = True

    @property
    def may_start_etcd(self) -> bool:
        return not self.files_only

    @property
    def restarts_api(self) -> bool:
        return not self.files_only

    @property
    def leaves_stopped(self) -> bool:
        return self.files_only

    def stopped_services(self, plan: EnclosingPlan) -> tuple[str, ...]:
        return () if self.files_only else API_AND_CONTROLLERS

    def describe_impact(self, plan: EnclosingPlan) -> Iterator[str]:
        if self.restarts_api and any(host.name == self.target for host in plan.api_hosts):
            yield _ONE_AT_A_TIME_NOTICE

    def why_unfit_for_units(self, *, etcd_unit: bool, api_unit: bool) -> str | None:
        if api_unit:
            return "runbook renews only the certificates of kubeadm's control plane; use the installer"
        return None


class Renew(_CertificateRepair):
    """Sign a host's certificates again, and restart what uses them."""

    verb, title = "renewCertificates", "renew the certificates of {target}"
    renews_certificates = True
    remains_after_undo = "a certificate stays renewed if the old one has expired, or its key has changed"


@dataclass(frozen=True)
class Reissue(_CertificateRepair):
    """Give a host new keys and certificates with its own names, from the cluster's CAs."""

    redirects: bool = field(default=False, metadata=derived_from("spec.endpoint"))

    verb, title = "reissueCertificates", "issue new certificates for {target}"
    reissues_certificates = True
    kept_on_hosts = "the old certificates and keys"

    def complete_from_plan(self, plan: EnclosingPlan, base: Path) -> Repair:
        return replace(self, redirects=bool(plan.endpoint))

    def why_unfit_for_units(self, *, etcd_unit: bool, api_unit: bool) -> str | None:
        if api_unit:
            return "runbook issues only the certificates of kubeadm's control plane; use the installer"
        return None


@dataclass(frozen=True)
class Readdress(Repair):
    """Move a control plane to the address that its node has in the plan. It keeps its data and its Node."""

    old_address: str = ""
    has_peers: bool = field(default=False, metadata=derived_from("spec.nodes"))
    """The plan has other members. A lone one changes the member list itself, once it runs again."""

    verb, options = "readdress", ("oldAddress", "keepHistory")
    title = "move {target} to its new address"
    needs_member = True
    readdresses = revives_etcd = concerns_whole_host = restarts_api = True
    kept_on_hosts = "the files with the old address"
    remains_after_undo = "a control plane whose move was undone is down until its host has the old address again"

    @property
    def needs_quorum(self) -> bool:
        return self.has_peers

    def stopped_services(self, plan: EnclosingPlan) -> tuple[str, ...]:
        return COMPONENTS

    def describe_impact(self, plan: EnclosingPlan) -> Iterator[str]:
        yield _ONE_AT_A_TIME_NOTICE
        yield "load balancers, DNS and people's copies of admin.conf need the new address from you"
        yield f"once {self.target} serves at its new address, a rollback needs the old one on the host too"

    def complete_from_plan(self, plan: EnclosingPlan, base: Path) -> Repair:
        return replace(self, has_peers=len(plan.members) > 1)

    def why_misplaced(self, earlier: Sequence[Repair]) -> str | None:
        if any(repair.may_start_etcd for repair in earlier if repair.target == self.target):
            return f"found {self.verb} after an entry that starts {self.target} at its old address; put it first"
        return None


@dataclass(frozen=True)
class ClearAlarm(Repair):
    """Disarm the alarm that the target names."""

    compact_to: int = 0
    """The oldest revision that is kept; 0 for the current one."""

    verb, options = "clearAlarm", ("compactTo",)
    title = "clear the alarm {target}"
    names_node = needs_host = False
    needs_quorum = needs_snapshot = True

    @property
    def defragments(self) -> bool:
        return self.target == NOSPACE

    @property
    def disarmed_alarm(self) -> str:
        return self.target

    def describe_impact(self, plan: EnclosingPlan) -> Iterator[str]:
        yield "each member pauses while it defragments; writes fail until the alarm is disarmed"


@dataclass(frozen=True)
class _MembershipRepair(Repair):
    discard_writes: bool = False

    needs_quorum = True

    @property
    def discards_history(self) -> bool:
        return self.discard_writes

    def stopped_services(self, plan: EnclosingPlan) -> tuple[str, ...]:
        return COMPONENTS if plan.is_stacked else (ETCD,)

    def describe_impact(self, plan: EnclosingPlan) -> Iterator[str]:
        if plan.is_stacked:
            yield _ONE_AT_A_TIME_NOTICE
        else:
            yield "the API servers keep running, with the other members in their --etcd-servers; a request may fail"
        if self.discard_writes:
            yield f"the writes that are only on {listed(nodes_discarding_writes(plan.repair))} are lost"


class Remove(_MembershipRepair):
    """Remove a member, which the target may also name by its ID."""

    verb, options = "remove", ("configFile", "thenStart", "discardWrites")
    needs_host = False
    needs_member = needs_snapshot = True
    removes_member = True


def advise_client_restart(hosts: Sequence[str]) -> str:
    """Return the work after these hosts' history is given up. No revision is raised, so no client lists again."""
    return (
        "restart all kubelets with `systemctl restart kubelet`. Also use `kubectl rollout restart` for the pods that "
        "watch the API, such as kube-proxy, CoreDNS and operators. "
        f"Kubelets and pods may still have the data of {listed(hosts)} in their caches, and miss changes"
    )


class Replace(_MembershipRepair):
    """Remove a member, and add it again with new data."""

    verb, options = "replace", ("manifestFrom", "configFile", "thenStart", "discardWrites")
    needs_member = needs_snapshot = True
    removes_member = adds_member = revives_etcd = True


class Add(_MembershipRepair):
    """Grow by one member."""

    verb, options = "add", (*_HOST_OPTIONS, "discardWrites")
    adds_member = revives_etcd = True


class PrepareRestore(Repair):
    """Give a host what a restore needs. The restore's own checks judge the result."""

    verb, options = "prepareRestore", _HOST_OPTIONS
    title = "prepare {target} for a restore"
    needs_own_plan = True
    may_start_etcd = leaves_stopped = True
    verifies_hosts = may_interrupt_api = False

    def describe_impact(self, plan: EnclosingPlan) -> Iterator[str]:
        yield "etcd is restarted where its manifest changes; the Kubernetes API comes back only with the restore"

    def why_unfit_for_units(self, *, etcd_unit: bool, api_unit: bool) -> str | None:
        return "a systemd service needs no preparation for a restore; remove this entry" if etcd_unit else None


class Fence(Repair):
    """Stop the control plane of a host that serves the wrong data, beyond the end of the run."""

    verb = "fence"
    fits_api_host = True
    fences_host = True
    kept_on_hosts, may_interrupt_api = "", False

    def stopped_services(self, plan: EnclosingPlan) -> tuple[str, ...]:
        return COMPONENTS

    def describe_impact(self, plan: EnclosingPlan) -> Iterator[str]:
        if hosts := listed(fenced_nodes(plan.repair)):
            yield f"the control plane on {hosts} stays stopped until a rollback, `replace`, `add` or a restore"

    def why_misplaced(self, earlier: Sequence[Repair]) -> str | None:
        if all(repair.fences_host for repair in earlier):
            return None
        return f"found {self.verb} after another repair; put it first, so that the wrong data stops serving"


@dataclass(frozen=True)
class Undelete(Repair):
    """Create a deleted object again through the API, with all that was deleted with it."""

    source: str = field(default="", metadata=key("from"))
    """Where the object is; "" for the history that etcd keeps until its next compaction."""
    encryption_config: str = ""
    store_endpoint: str = ""
    store_region: str = ""
    identity_file: str = field(default="", compare=False)
    """The age key. It is each responder's own, so it is neither pinned nor digested."""
    partial: bool = False
    via: str = field(default="", metadata=derived_from("spec.nodes"))
    """The plan's first host with an API server."""

    verb = "undelete"
    question = "Bring these objects back?"
    options: ClassVar[tuple[str, ...]] = (
        "from",
        "encryptionConfig",
        "storeEndpoint",
        "storeRegion",
        "identityFile",
        "partial",
    )
    names_node = needs_host = False
    needs_own_plan = True
    changes_hosts = may_interrupt_api = False
    kept_on_hosts = "the copies of the objects"
    remains_after_undo = (
        "volumes keep the reclaim policy Retain, and default ServiceAccounts keep the settings that the run gave them"
    )

    @property
    def required_hosts(self) -> tuple[str, ...]:
        return (self.via,)

    def describe_impact(self, plan: EnclosingPlan) -> Iterator[str]:
        yield "nothing is stopped, and no other write is lost"
        yield f"after a rollback, {self.remains_after_undo}"

    def complete_from_plan(self, plan: EnclosingPlan, base: Path) -> Repair:
        source = self.source
        if source and "://" not in source:
            source = str(base / expanduser(source))
        encryption_config = self.encryption_config and str(base / expanduser(self.encryption_config))
        identity_file = self.identity_file and str(base / expanduser(self.identity_file))
        via = plan.api_hosts[0].name
        return replace(self, source=source, encryption_config=encryption_config, identity_file=identity_file, via=via)

    def with_local_files(self, change: Callable[[str], str]) -> Repair:
        return replace(self, source=change(self.source), encryption_config=change(self.encryption_config))

    def find_fault(self) -> str | None:
        name = parse_object(self.target)
        if name.lacks_namespace:
            return f"{name} {name.fault}"
        if not (name.is_single or self.source):
            return f"{name} is not one object, so it needs a source, such as member://freshest?until=TIME"
        return None

    def why_misplaced(self, earlier: Sequence[Repair]) -> str | None:
        if any(repair.fences_host for repair in earlier):
            return f"found {self.verb} after a fence; write a plan for each"
        return None


@dataclass(frozen=True)
class Revert(Undelete):
    """Put objects back into the state that the source has: update the changed ones, and create the deleted ones."""

    through: str = ""
    """The end of the mistake, as a revision or a time; "" to revert every difference."""
    restored: str = ""
    """The data that a restore has put in place, if the source is the data that the restore has replaced."""
    revisions: str = ""
    """The writes to undo, as a :class:`RevisionList`; "" for all writes up to ``through``."""
    changes: tuple[str, ...] = ()
    """The changes that these writes belong to, each as `NUMBER: WHAT`. They are only named."""
    unattributed: tuple[str, ...] = ()
    """The changes at the same time whose writers are unknown, each as `NUMBER: WHAT`. They are only named."""
    delete_new: bool = False
    """The objects that these writes have created are deleted. It needs ``revisions``."""

    verb = "revert"
    options = (*Undelete.options, "through", "restored", "revisions", "changes", "unattributed", "deleteNew")
    noun = "revert"
    question = "Revert these objects?"
    remains_after_undo = "changes that somebody has made since the revert stay"

    def __str__(self) -> str:
        if self.revisions:
            writes = "; ".join(f"change {change}" for change in self.changes) or f"the revisions {self.revisions}"
            return f"revert {writes}" if self.selects_everything else f"revert {self.target} in {writes}"
        if not self.selects_everything:
            return f"revert {self.target}"
        recovery = parse_recovery(self.source)
        beginning = recovery.until if recovery and recovery.until else "the backup"
        return f"revert all that anybody has changed after {beginning}, up to {self.through}"

    @property
    def mistake(self) -> str:
        """What limits the writes that are undone; "" if every difference is reverted."""
        return self.revisions or self.through

    @property
    def selects_everything(self) -> bool:
        """True if the target does not narrow the selection."""
        return self.target == ALL_OBJECTS

    def describe_impact(self, plan: EnclosingPlan) -> Iterator[str]:
        yield "the API stays up"

    def with_local_files(self, change: Callable[[str], str]) -> Repair:
        return replace(
            self,
            source=change(self.source),
            restored=change(self.restored),
            encryption_config=change(self.encryption_config),
        )

    def find_fault(self) -> str | None:
        name = parse_object(self.target)
        if name.lacks_namespace:
            return f"{name} {name.fault}"
        if not self.source:
            return "revert needs `from`, the earlier state, such as member://freshest?until=TIME"
        if self.selects_everything and (self.restored or not self.through):
            return f"{ALL_OBJECTS} selects the whole cluster, so it needs `through`, and cannot have `restored`"
        recovery = parse_recovery(self.source)
        if (
            self.through
            and recovery
            and recovery.until
            and not self.restored
            and is_before(self.through, recovery.until)
        ):
            return f"`through` is {self.through}, which is before the state in `from`, {recovery.until}"
        if self.delete_new and not self.revisions:
            return "`deleteNew` needs `revisions`, because a window of time also contains other people's new objects"
        return self._find_fault_in_revisions(recovery.until if recovery else "") if self.revisions else None

    def _find_fault_in_revisions(self, until: str) -> str | None:
        revisions = RevisionList.parse(self.revisions)
        if self.restored:
            return "`revisions` cannot be combined with `restored`"
        if (until, self.through) != (str(revisions.first - 1), str(revisions.last)):
            return f"these `revisions` need until={revisions.first - 1} in `from`, and {revisions.last} as `through`"
        return None

    def why_misplaced(self, earlier: Sequence[Repair]) -> str | None:
        others = (other for other in earlier if isinstance(other, Revert))
        if any(other._shared_options != self._shared_options for other in others):
            return (
                "found another `from`, `through`, `revisions`, `restored` or `deleteNew` than in the entry before; "
                "write a plan for each"
            )
        return super().why_misplaced(earlier)

    @property
    def _shared_options(self) -> tuple[str, str, str, bool]:
        return self.source, self.mistake, self.restored, self.delete_new


@dataclass(frozen=True)
class RevertManifests(Repair):
    """Put former manifests of a host's static pods back, after a failed upgrade or edit."""

    source: str = field(default="", metadata=key("from"))
    """A directory or a file on the host, or the URL of a file on this machine, which ``sha256`` pins."""
    components: tuple[str, ...] = ()
    data_dir: str = ""
    """The former etcd's data directory. It is a person's consent, if that is not the present one."""
    sha256: str = ""

    verb, options = "revertManifests", ("from", "components", "dataDir", "sha256", "keepHistory")
    fits_api_host = needs_own_plan = may_repeat = True
    concerns_whole_host = may_start_etcd = True
    kept_on_hosts = "the replaced manifests"

    def __str__(self) -> str:
        components = "the manifests" if self.revertible_components == COMPONENTS else listed(self.revertible_components)
        return f"revert {components} of {self.target} to {self.source}"

    @property
    def other_data_dir(self) -> str:
        return self.data_dir

    @property
    def local_file(self) -> str:
        """The source's path, if it is on this machine."""
        return unquote(self.source.removeprefix("file://")) if self.source.startswith("file:///") else ""

    @property
    def revertible_components(self) -> tuple[str, ...]:
        """The components that it may revert. A file's name can say which one that is."""
        named_in_file = tuple(name for name in COMPONENTS if f"{name}." in self.source.rpartition("/")[2])
        return self.components or named_in_file or COMPONENTS

    @property
    def restarts_api(self) -> bool:
        return not set(self.revertible_components) <= set(CONTROLLERS)

    def stopped_services(self, plan: EnclosingPlan) -> tuple[str, ...]:
        return (*self.revertible_components, *API_AND_CONTROLLERS) if self.restarts_api else self.revertible_components

    def describe_impact(self, plan: EnclosingPlan) -> Iterator[str]:
        yield "the pods whose manifests differ restart, with those that need them; the checks show the difference"
        if self.restarts_api:
            yield _ONE_AT_A_TIME_NOTICE

    def complete_from_plan(self, plan: EnclosingPlan, base: Path) -> Repair:
        return replace(self, sha256=self.sha256.lower())

    def with_local_files(self, change: Callable[[str], str]) -> Repair:
        return replace(self, source=change(self.source)) if self.local_file else self

    def find_fault(self) -> str | None:
        if self.local_file:
            is_pinned = self.sha256 and len(self.revertible_components) == 1
            return None if is_pinned else "a file on this machine needs its `sha256`, and one name in `components`"
        if not self.source.startswith("/") or ".." in self.source.split("/"):
            return "`from` must be the absolute path on the host of the former manifests, such as kubeadm's backup"
        return "`sha256` is only for a file on this machine, as file:///PATH" if self.sha256 else None

    def why_unfit_for_units(self, *, etcd_unit: bool, api_unit: bool) -> str | None:
        is_unit = api_unit or (etcd_unit and ETCD in self.components)
        return "a systemd service has no manifest; revert it with the cluster's installer" if is_unit else None

    def why_misplaced(self, earlier: Sequence[Repair]) -> str | None:
        if any(repair.fences_host for repair in earlier):
            return f"found {self.verb} after a fence; write a plan for each"
        earlier_reverts = (
            repair for repair in earlier if isinstance(repair, RevertManifests) and repair.target == self.target
        )
        duplicates = listed(
            name
            for repair in earlier_reverts
            for name in repair.revertible_components
            if name in self.revertible_components
        )
        if duplicates:
            return f"found {duplicates} of {self.target} twice; say in `components` what each entry reverts"
        return None


KINDS: Mapping[str, type[Repair]] = frozendict(
    {
        kind.verb: kind
        for kind in (
            Restart,
            Renew,
            Reissue,
            Readdress,
            ClearAlarm,
            Remove,
            Replace,
            Add,
            PrepareRestore,
            Fence,
            Undelete,
            Revert,
            RevertManifests,
        )
    }
)
_COMMON_FIELDS = "target manifest_from config_file then_start keep_history"
FORMS: Forms = {
    Restart: Form(_COMMON_FIELDS),
    Renew: Form(f"{_COMMON_FIELDS} files_only"),
    Reissue: Form(f"{_COMMON_FIELDS} files_only redirects"),
    Readdress: Form(f"{_COMMON_FIELDS} old_address has_peers"),
    ClearAlarm: Form(f"{_COMMON_FIELDS} compact_to"),
    Remove: Form(_COMMON_FIELDS, when_set="discard_writes"),
    Replace: Form(_COMMON_FIELDS, when_set="discard_writes"),
    Add: Form(_COMMON_FIELDS, when_set="discard_writes"),
    PrepareRestore: Form(_COMMON_FIELDS),
    Fence: Form(_COMMON_FIELDS),
    Undelete: Form(
        f"{_COMMON_FIELDS} source encryption_config store_endpoint store_region partial via", left_out="identity_file"
    ),
    Revert: Form(
        f"{_COMMON_FIELDS} source encryption_config store_endpoint store_region partial via through restored",
        when_set="revisions changes unattributed delete_new",
        left_out="identity_file",
    ),
    RevertManifests: Form(f"{_COMMON_FIELDS} source components data_dir sha256"),
}
"""The keys in a journal, and in the plan's digest."""


def repair_from_values(verb: str, values: Mapping[str, Any]) -> Repair:
    """Return a repair from the values of its fields. Other keys are ignored."""
    field_values = {field.name: values[field.name] for field in fields(KINDS[verb]) if field.name in values}
    field_values |= {key: tuple(value) for key, value in field_values.items() if isinstance(value, list)}
    return KINDS[verb](**field_values)


def repairs_for_journal(repairs: Sequence[Repair]) -> list[dict[str, Any]]:
    """Return the repairs for the first line of a journal."""
    return [{"verb": repair.verb, **to_plain(repair, forms=FORMS)} for repair in repairs]


def name_operation(header: Mapping[str, Any]) -> str:
    """Return what messages call the run with this first line: a restore, a repair or a revert."""
    return next((repair.noun for repair in repairs_in_header(header)), "restore")


def repairs_in_header(header: Mapping[str, Any]) -> tuple[Repair, ...]:
    """Return the repairs in a journal's first line; nothing for a restore."""
    return tuple(repair_from_values(entry["verb"], _values_by_field(entry)) for entry in header.get("repair", ()))


def is_repair_list(value: object) -> bool:
    """Return True if :func:`repairs_in_header` can read this value."""
    return isinstance(value, list) and all(map(_is_repair_entry, value))


def _values_by_field(entry: Mapping[str, Any]) -> dict[str, Any]:
    return {name: entry[key] for key, name in FORMS[KINDS[entry["verb"]]].names.items() if key in entry}


def _is_repair_entry(entry: object) -> bool:
    if not isinstance(entry, dict) or entry.get("verb") not in tuple(KINDS):
        return False
    if not isinstance(entry.get("target"), str) or not isinstance(entry.get("then_start"), list):
        return False
    values = _values_by_field(entry)
    options = [option for option in fields(KINDS[entry["verb"]]) if option.name in values]
    return all(_has_type_of_default(values[option.name], option.default) for option in options)


def _has_type_of_default(value: object, default: object) -> bool:
    if default == ():
        return isinstance(value, list) and all(isinstance(name, str) for name in value)
    if isinstance(default, str | int):
        return isinstance(value, type(default))
    return True
