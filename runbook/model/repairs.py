"""The repairs, one class each, and their form in a journal. Their steps are in ``procedures/etcd/repair``."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from os.path import expanduser
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from runbook.base.plain_data import Form, Forms, to_plain
from runbook.base.text import listed
from runbook.model.object_name import parse_object
from runbook.model.plan_keys import follows, key
from runbook.model.repair import ItsPlan, Repair
from runbook.model.repair_order import discarded, fenced
from runbook.model.services import CLIENTS, COMPONENTS, CONTROLLERS, ETCD

NOSPACE, CORRUPT = "NOSPACE", "CORRUPT"
_ON_A_HOST = ("manifestFrom", "configFile", "keepHistory")
_ONE_AT_A_TIME = "one API server is stopped at a time, and the requests to that host fail meanwhile"


class Restart(Repair):
    """Start what is stopped on a host."""

    verb, options = "restart", _ON_A_HOST
    fits_api_host = needs_member = True
    revives = tends_host = True


@dataclass(frozen=True)
class _OfCertificates(Repair):
    files_only: bool = False
    """Nothing is started or restarted."""

    options = (*_ON_A_HOST, "filesOnly")
    fits_api_host = True
    tends_host = True

    @property
    def may_start_etcd(self) -> bool:
        return not self.files_only

    @property
    def restarts_api(self) -> bool:
        return not self.files_only

    @property
    def leaves_stopped(self) -> bool:
        return self.files_only

    def stops(self, plan: ItsPlan) -> tuple[str, ...]:
        return () if self.files_only else CLIENTS

    def notices(self, plan: ItsPlan) -> Iterator[str]:
        if self.restarts_api and any(host.name == self.target for host in plan.api_hosts):
            yield _ONE_AT_A_TIME

    def unfit(self, *, etcd_unit: bool, api_unit: bool) -> str:
        return "runbook renews only the certificates of kubeadm's control plane; use the installer" if api_unit else ""


class Renew(_OfCertificates):
    """Sign a host's certificates again, and restart what uses them."""

    verb, title = "renewCertificates", "renew the certificates of {target}"
    renews = True
    outlasts_undo = "a certificate stays renewed if the old one has expired, or its key has changed"


@dataclass(frozen=True)
class Reissue(_OfCertificates):
    """Give a host new keys and certificates with its own names, from the cluster's CAs."""

    redirects: bool = field(default=False, metadata=follows("spec.endpoint"))

    verb, title = "reissueCertificates", "issue new certificates for {target}"
    reissues = True
    keeps = "the old certificates and keys"

    def completed(self, cluster: ItsPlan, base: Path) -> Repair:
        return replace(self, redirects=bool(cluster.endpoint))

    def unfit(self, *, etcd_unit: bool, api_unit: bool) -> str:
        return "runbook issues only the certificates of kubeadm's control plane; use the installer" if api_unit else ""


@dataclass(frozen=True)
class Readdress(Repair):
    """Move a control plane to the address that its node has in the plan. It keeps its data and its Node."""

    old_address: str = ""
    has_peers: bool = field(default=False, metadata=follows("spec.nodes"))
    """The plan has other members. A lone one changes the member list itself, once it runs again."""

    verb, options = "readdress", ("oldAddress", "keepHistory")
    title = "move {target} to its new address"
    needs_member = True
    readdresses = revives = tends_host = restarts_api = True
    keeps = "the files with the old address"
    outlasts_undo = "a control plane whose move was undone is down until its host has the old address again"

    @property
    def needs_quorum(self) -> bool:
        return self.has_peers

    def stops(self, plan: ItsPlan) -> tuple[str, ...]:
        return COMPONENTS

    def notices(self, plan: ItsPlan) -> Iterator[str]:
        yield _ONE_AT_A_TIME
        yield "load balancers, DNS and people's copies of admin.conf need the new address from you"
        yield f"once {self.target} serves at its new address, a rollback needs the old one on the host too"

    def completed(self, cluster: ItsPlan, base: Path) -> Repair:
        return replace(self, has_peers=len(cluster.members) > 1)

    def misplaced(self, earlier: Sequence[Repair]) -> str:
        if any(one.may_start_etcd for one in earlier if one.target == self.target):
            return f"found {self.verb} after an entry that starts {self.target} at its old address; put it first"
        return ""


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
    def disarms(self) -> str:
        return self.target

    def notices(self, plan: ItsPlan) -> Iterator[str]:
        yield "each member pauses while it defragments; writes fail until the alarm is disarmed"


class _OfMembers(Repair):
    needs_quorum = True

    def stops(self, plan: ItsPlan) -> tuple[str, ...]:
        return COMPONENTS if plan.is_stacked else (ETCD,)

    def notices(self, plan: ItsPlan) -> Iterator[str]:
        if plan.is_stacked:
            yield _ONE_AT_A_TIME
        else:
            yield "the API servers keep running, with the other members in their --etcd-servers; a request may fail"


class Remove(_OfMembers):
    """Remove a member, which the target may also name by its ID."""

    verb, options = "remove", ("configFile", "thenStart")
    needs_host = False
    needs_member = needs_snapshot = True
    leaves = True


@dataclass(frozen=True)
class _Joining(_OfMembers):
    discard_writes: bool = False

    @property
    def discards_history(self) -> bool:
        return self.discard_writes

    def notices(self, plan: ItsPlan) -> Iterator[str]:
        yield from super().notices(plan)
        if self.discard_writes:
            yield f"the writes that are only on {listed(discarded(plan.repair))} are lost"


def restart_clients(hosts: Sequence[str]) -> str:
    """Return the work after these hosts' history is given up. No revision is raised, so no client lists again."""
    return (
        "restart all kubelets with `systemctl restart kubelet`. Also use `kubectl rollout restart` for the pods that "
        "watch the API, such as kube-proxy, CoreDNS and operators. "
        f"Kubelets and pods may still have the data of {listed(hosts)} in their caches, and miss changes"
    )


class Replace(_Joining):
    """Remove a member, and add it again with new data."""

    verb, options = "replace", ("manifestFrom", "configFile", "thenStart", "discardWrites")
    needs_member = needs_snapshot = True
    leaves = joins = revives = True


class Add(_Joining):
    """Grow by one member."""

    verb, options = "add", (*_ON_A_HOST, "discardWrites")
    joins = revives = True


class PrepareRestore(Repair):
    """Give a host what a restore needs. The restore's own checks judge the result."""

    verb, options = "prepareRestore", _ON_A_HOST
    title = "prepare {target} for a restore"
    stands_alone = True
    may_start_etcd = leaves_stopped = True
    verifies_hosts = may_interrupt = False

    def notices(self, plan: ItsPlan) -> Iterator[str]:
        yield "etcd is restarted where its manifest changes; the Kubernetes API comes back only with the restore"

    def unfit(self, *, etcd_unit: bool, api_unit: bool) -> str:
        return "a systemd service needs no preparation for a restore; remove this entry" if etcd_unit else ""


class Fence(Repair):
    """Stop the control plane of a host that serves the wrong data, beyond the end of the run."""

    verb = "fence"
    fits_api_host = True
    fences = True
    keeps, may_interrupt = "", False

    def stops(self, plan: ItsPlan) -> tuple[str, ...]:
        return COMPONENTS

    def notices(self, plan: ItsPlan) -> Iterator[str]:
        if hosts := listed(fenced(plan.repair)):
            yield f"the control plane on {hosts} stays stopped until a rollback, `replace`, `add` or a restore"

    def misplaced(self, earlier: Sequence[Repair]) -> str:
        if all(one.fences for one in earlier):
            return ""
        return f"found {self.verb} after another repair; put it first, so that the wrong data stops serving"


@dataclass(frozen=True)
class Undelete(Repair):
    """Create a deleted object again through the API, with all that was deleted with it."""

    source: str = field(default="", metadata=key("from"))
    """Where the object is; "" for the history that etcd keeps until its next compaction."""
    encryption_config: str = ""
    store_endpoint: str = ""
    store_region: str = ""
    partial: bool = False
    via: str = field(default="", metadata=follows("spec.nodes"))
    """The plan's first host with an API server."""

    verb, options = "undelete", ("from", "encryptionConfig", "storeEndpoint", "storeRegion", "partial")
    names_node = needs_host = False
    stands_alone = True
    changes_hosts = may_interrupt = False
    keeps = "the copies of the objects"
    outlasts_undo = "any volume that was set to Retain stays so, and edits to a default ServiceAccount stay too"

    @property
    def hosts(self) -> tuple[str, ...]:
        return (self.via,)

    def notices(self, plan: ItsPlan) -> Iterator[str]:
        yield "nothing is stopped, and no other write is lost"
        yield f"after a rollback, {self.outlasts_undo}"

    def completed(self, cluster: ItsPlan, base: Path) -> Repair:
        source = self.source if "://" in self.source else self.source and str(base / expanduser(self.source))
        keys = self.encryption_config and str(base / expanduser(self.encryption_config))
        return replace(self, source=source, encryption_config=keys, via=cluster.api_hosts[0].name)

    def with_local_files(self, change: Callable[[str], str]) -> Repair:
        return replace(self, source=change(self.source), encryption_config=change(self.encryption_config))

    def fault(self) -> str:
        name = parse_object(self.target)
        if name.lacks_namespace:
            return f"{name} {name.fault}"
        if not (name.single or self.source):
            return f"{name} is not one object, so it needs a source, such as member://freshest?until=TIME"
        return ""

    def misplaced(self, earlier: Sequence[Repair]) -> str:
        return f"found {self.verb} after a fence; write a plan for each" if any(one.fences for one in earlier) else ""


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
    fits_api_host = stands_alone = repeats = True
    tends_host = may_start_etcd = True
    keeps = "the replaced manifests"

    def __str__(self) -> str:
        what = "the manifests" if self.names == COMPONENTS else listed(self.names)
        return f"revert {what} of {self.target} to {self.source}"

    @property
    def other_data(self) -> str:
        return self.data_dir

    @property
    def local_file(self) -> str:
        """The source's path, if it is on this machine."""
        return unquote(self.source.removeprefix("file://")) if self.source.startswith("file:///") else ""

    @property
    def names(self) -> tuple[str, ...]:
        """The components that it may revert. A file's name can say which one that is."""
        by_name = tuple(name for name in COMPONENTS if f"{name}." in self.source.rpartition("/")[2])
        return self.components or by_name or COMPONENTS

    @property
    def restarts_api(self) -> bool:
        return not set(self.names) <= set(CONTROLLERS)

    def stops(self, plan: ItsPlan) -> tuple[str, ...]:
        return (*self.names, *CLIENTS) if self.restarts_api else self.names

    def notices(self, plan: ItsPlan) -> Iterator[str]:
        yield "the pods whose manifests differ restart, with those that need them; the checks show the difference"
        if self.restarts_api:
            yield _ONE_AT_A_TIME

    def completed(self, cluster: ItsPlan, base: Path) -> Repair:
        return replace(self, sha256=self.sha256.lower())

    def with_local_files(self, change: Callable[[str], str]) -> Repair:
        return replace(self, source=change(self.source)) if self.local_file else self

    def fault(self) -> str:
        if self.local_file:
            is_pinned = self.sha256 and len(self.names) == 1
            return "" if is_pinned else "a file on this machine needs its `sha256`, and one name in `components`"
        if not self.source.startswith("/") or ".." in self.source.split("/"):
            return "`from` must be the absolute path on the host of the former manifests, such as kubeadm's backup"
        return "`sha256` is only for a file on this machine, as file:///PATH" if self.sha256 else ""

    def unfit(self, *, etcd_unit: bool, api_unit: bool) -> str:
        is_unit = api_unit or (etcd_unit and ETCD in self.components)
        return "a systemd service has no manifest; revert it with the cluster's installer" if is_unit else ""

    def misplaced(self, earlier: Sequence[Repair]) -> str:
        if any(one.fences for one in earlier):
            return f"found {self.verb} after a fence; write a plan for each"
        own = (one for one in earlier if isinstance(one, RevertManifests) and one.target == self.target)
        twice = listed(name for one in own for name in one.names if name in self.names)
        return twice and f"found {twice} of {self.target} twice; say in `components` what each entry reverts"


KINDS: Mapping[str, type[Repair]] = {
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
        RevertManifests,
    )
}
_SHARED = "target manifest_from config_file then_start keep_history"
FORMS: Forms = {
    Restart: Form(_SHARED),
    Renew: Form(f"{_SHARED} files_only"),
    Reissue: Form(f"{_SHARED} files_only redirects"),
    Readdress: Form(f"{_SHARED} old_address has_peers"),
    ClearAlarm: Form(f"{_SHARED} compact_to"),
    Remove: Form(_SHARED),
    Replace: Form(_SHARED, when_set="discard_writes"),
    Add: Form(_SHARED, when_set="discard_writes"),
    PrepareRestore: Form(_SHARED),
    Fence: Form(_SHARED),
    Undelete: Form(f"{_SHARED} source encryption_config store_endpoint store_region partial via"),
    RevertManifests: Form(f"{_SHARED} source components data_dir sha256"),
}
"""The keys in a journal, and in the plan's digest. A new option of a released repair belongs in ``when_set``."""


def built(verb: str, values: Mapping[str, Any]) -> Repair:
    """Return a repair from the values of its fields. Other keys are ignored."""
    own = {field.name: values[field.name] for field in fields(KINDS[verb]) if field.name in values}
    own |= {key: tuple(value) for key, value in own.items() if isinstance(value, list)}
    return KINDS[verb](**own)


def as_journalled(repairs: Sequence[Repair]) -> list[dict[str, Any]]:
    """Return the repairs for the first line of a journal. Released versions have two keys with each verb."""
    return [{"verb": one.verb, "compact_to": 0, "files_only": False, **to_plain(one, forms=FORMS)} for one in repairs]


def of_header(header: Mapping[str, Any]) -> tuple[Repair, ...]:
    """Return the repairs in a journal's first line; nothing for a restore."""
    return tuple(built(one["verb"], _by_field(one)) for one in header.get("repair", ()))


def is_journalled(value: object) -> bool:
    """Return True if :func:`of_header` can read this value."""
    return isinstance(value, list) and all(map(_is_entry, value))


def _by_field(entry: Mapping[str, Any]) -> dict[str, Any]:
    return {name: entry[key] for key, name in FORMS[KINDS[entry["verb"]]].names.items() if key in entry}


def _is_entry(one: object) -> bool:
    if not (isinstance(one, dict) and one.get("verb") in tuple(KINDS) and isinstance(one.get("then_start"), list)):
        return False
    values = _by_field(one)
    options = (field for field in fields(KINDS[one["verb"]]) if isinstance(field.default, str | int))
    lists = [values.get(field.name, []) for field in fields(KINDS[one["verb"]]) if field.default == ()]
    has_names = all(
        isinstance(names, list) and all(isinstance(name, str) for name in names)
        for names in ([one.get("target")], *lists)
    )
    return has_names and all(isinstance(values.get(it.name, it.default), type(it.default)) for it in options)
