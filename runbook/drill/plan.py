"""A drill's settings from the command line, and the plan that `init --kind drill` writes."""

from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from runbook.backup.schedule.templating import fill
from runbook.base.age_keys import choose_identity_file
from runbook.base.errors import UsageError
from runbook.base.redaction.typed import mask_input
from runbook.plan.backup_plan import Backup
from runbook.plan.drill_plan import Drill
from runbook.plan.file.drill import NO_HOSTS
from runbook.plan.file.load import load_backup, load_drill, read_kind
from runbook.plan.file.locations import check_store_url
from runbook.plan.file.misplaced import refuse_restore_plan
from runbook.plan.file.schema import BACKUP, DRILL, editor_comments
from runbook.plan.file.sources import route_through_store
from runbook.plan.file.writer import format_scalar
from runbook.plan.plan import StoreLocation
from runbook.plan.recovery_url import parse_recovery, with_absolute_times
from runbook.plan.snapshot_url import PACKED_SUFFIXES, SEALED_SUFFIXES, parse_reference
from runbook.snapshots.stores import catalogue, cluster_names
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.bucket import with_shell_settings
from runbook.snapshots.stores.registry import open_store
from runbook.snapshots.stores.sidecar import cluster_of


def drill_for_argument(argument: str, tell: Callable[[str], None]) -> Drill:
    """Return the drill for a drill plan, a backup plan, a snapshot file or a URL. Raises UsageError and PlanErrors."""
    if "?" in argument and "://" not in argument and not Path(argument).exists():
        directory, _, choice = argument.partition("?")
        argument = f"{store_url_of(directory)}?{choice}"
    if "://" in argument:
        return _drill_for_url(argument, tell)
    path = Path(argument)
    if path.name.endswith((".db", *PACKED_SUFFIXES, *SEALED_SUFFIXES)) and not path.exists():
        raise UsageError(f"there is no file {path}", reference="file-unreadable")
    if path.suffix in (".yaml", ".yml", ".json") or not path.exists():
        refuse_restore_plan(path, "SOURCE")
        plan, warnings = load_backup(path) if read_kind(path, DRILL, BACKUP) == BACKUP else load_drill(path)
        for warning in warnings:
            tell(str(warning))
        return _drill_for_backup(plan) if isinstance(plan, Backup) else plan
    path = path.resolve()
    if path.is_dir():
        return Drill(StoreLocation(path.as_uri()))
    return Drill(StoreLocation(path.parent.as_uri()), snapshot=path.name)


def _drill_for_backup(backup: Backup) -> Drill:
    store_url_of(backup.store.url)  # refuses a store on a node
    key_file = choose_identity_file(backup.drill.identity_file if backup.drill else None)
    latest = Drill(backup.store, signed_by=backup.signed_by, follow=True, require_log=False, as_latest=True)
    return replace(latest, name=backup.name, identity_file=key_file, file=backup.file, text=backup.text)


def _drill_for_url(url: str, tell: Callable[[str], None]) -> Drill:
    url = with_absolute_times(route_through_store(url, Path.cwd()), datetime.now(UTC))
    try:
        recovery = parse_recovery(url)
        if recovery and recovery.from_store:
            if parse_reference(recovery.base).name:
                raise _invalid_url_error(url, "has name= after ?latest, which a drill does not take; leave it out")
            store = StoreLocation(store_url_of(url.partition("?")[0]))
            return Drill(store, follow=True, as_latest=not recovery.until, until=recovery.until)
        reference = parse_reference(url)
    except ValueError as error:
        raise _invalid_url_error(url, str(error)) from error
    if warning := reference.warn_if_future(datetime.now(UTC)):
        tell(f"warning: {warning}")
    return Drill(StoreLocation(store_url_of(reference.store_url)), snapshot=reference.name, at=reference.at)


def store_url_of(argument: str) -> str:
    """Return the URL of a store, given as a URL or a directory. Raises UsageError."""
    url = argument.rstrip("/") if "://" in argument else Path(argument).resolve().as_uri()
    fault = f"is on a node, but {NO_HOSTS}" if url.startswith("host://") else check_store_url(url)
    if fault:
        raise _invalid_url_error(argument, fault)
    return url


def _invalid_url_error(argument: str, fault: str) -> UsageError:
    return UsageError(f"{mask_input(argument)} {mask_input(fault)}", reference="store-url-invalid")


def _find_only_cluster(url: str) -> str:
    """Return the only cluster with snapshots in this store; "" if that is unclear."""
    try:
        store = open_store(StoreLocation(url), None)
        names = {cluster_of(entry.name) for entry in store.entries()} - {""}
        if len(names) > 1:
            items = catalogue.read(store, datetime.now(UTC)).items
            if snapshots := cluster_names.snapshots_of_cluster(items, ""):
                return cluster_of(snapshots[0].name)
    except StoreTrouble:
        return ""
    return names.pop() if len(names) == 1 else ""


def render_plan(source: str | Backup, out: Path | None, etcd: Path | None, name: str = "") -> str:
    """Return the text of a plan for a store, or for the store of a snapshot or a backup plan. Raises UsageError."""
    if isinstance(source, Backup):
        url = store_url_of(source.store.url)
        location = source.store
        name = name or source.name
        signed_by = source.signed_by
    else:
        url = store_url_of(source.partition("?")[0])
        location = with_shell_settings(StoreLocation(url))
        signed_by = ()
    parent, _, last = url.rpartition("/")
    is_snapshot = bool(cluster_of(last)) or last.endswith((".db", *PACKED_SUFFIXES))
    is_foreign_snapshot = is_snapshot and not cluster_of(last)
    values = {
        "endpoint": location.endpoint or None,
        "region": location.region or None,
        "file": out or "drill.yaml",
        "name": name or (cluster_of(last) if is_snapshot else _find_only_cluster(url)) or "my-cluster",
        "store": parent if is_snapshot else url,
        "snapshot": last if is_foreign_snapshot else None,
        "choose": None if is_foreign_snapshot else "latest-verified",
        "require": "signed" if signed_by else None,
        "signed_by": signed_by or None,
        "etcd": str(etcd or ""),
    }
    head = "".join(f"# {comment}\n" for comment in editor_comments(DRILL))
    return head + fill(__package__, "plan.yaml", values, _quote)


def _quote(value: object, _line: str) -> str:
    if isinstance(value, tuple):
        return f"[{', '.join(map(format_scalar, value))}]"
    return format_scalar(value)
