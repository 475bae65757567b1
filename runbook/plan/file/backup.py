"""Backup plans (``kind: EtcdBackup``): checks beyond the schema, and conversion to dataclasses.

The hosts are checked and built like those of a restore plan.
"""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from runbook.plan.backup_plan import DEFAULT_KEEP, Backup, LogShipping, Schedule, WeeklyDrill
from runbook.plan.durations import parse_age, parse_duration
from runbook.plan.file.builder import Values, build_node, build_runs_as, build_tools, with_command_timeout
from runbook.plan.file.problems import quote_value
from runbook.plan.file.rules import (
    ETCD_RUNS_AS,
    SPEC,
    PathAndMessage,
    PlanView,
    describe_choices,
    host_errors,
    node_names,
    warn_sudo,
)
from runbook.plan.file.sources import absolute_local_path
from runbook.plan.file.supervisor_rules import unit_without_systemd_errors
from runbook.plan.plan import Plan, StoreLocation, Timeouts
from runbook.plan.retention import RetentionCounts
from runbook.plan.services import SYSTEMD
from runbook.plan.time_limit import COMMAND_TIMEOUT_KEY, TimeLimit

STORE = (*SPEC, "store")
_SCHEDULE_FIELD_BY_KEY = {
    "etcdImage": "etcd_image",
    "imagePullSecret": "pull_secret",
    "serviceAccount": "service_account",
}
_STORE_FIELD_BY_KEY = {
    "url": "url",
    "endpoint": "endpoint",
    "region": "region",
    "addressing": "addressing",
    "serverSideEncryption": "server_side",
    "kmsKey": "kms_key",
}


def errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield the errors of a backup plan that its schema cannot express."""
    yield from host_errors(plan)
    yield from unit_without_systemd_errors(plan)
    yield from _bundle_errors(plan)
    yield from _drill_errors(plan)
    url = plan.get((*STORE, "url"))
    if isinstance(url, str) and url.startswith("host://"):
        node = url.removeprefix("host://").partition("/")[0]
        names = node_names(plan)
        if names and node not in names:
            yield (
                (*STORE, "url"),
                f"found the node {quote_value(node)}, which is not in spec.nodes; {describe_choices(node, names)}",
            )
    if isinstance(url, str):
        yield from _store_option_errors(plan, url.partition(":")[0])
    tiers = [
        plan.get((*SPEC, "keep", tier), getattr(DEFAULT_KEEP, tier)) for tier in RetentionCounts.__dataclass_fields__
    ]
    if not any(tiers) and None not in tiers:
        yield (
            (*SPEC, "keep"),
            "every key is 0; to keep only the newest verified snapshot, set last: 1",
        )


def _drill_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    where = (*SPEC, "drill", "identityFile")
    store_url = str(plan.get((*STORE, "url")))
    if plan.get(where, "") and store_url.startswith("host://"):
        yield where, "a drill connects to no host, so it cannot read this store; remove spec.drill"


def _build_weekly_drill(identity: str, base: Path) -> WeeklyDrill:
    return WeeklyDrill(absolute_local_path(identity, base) if identity else None)


def _bundle_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    if not plan.get(where := (*SPEC, "bundle")):
        return
    if plan.get((*SPEC, "encrypt", "recipients"), []) == []:
        yield (
            where,
            "a bundle contains the keys of all CAs, so it must be encrypted; add a key to spec.encrypt.recipients",
        )
    if plan.get(ETCD_RUNS_AS) == SYSTEMD:
        yield (
            where,
            "runbook can make a bundle only if etcd is kubeadm's static pod, and not a systemd service; "
            "remove this key",
        )


def _store_option_errors(plan: PlanView, scheme: str) -> Iterator[PathAndMessage]:
    """Yield store options that do not apply to this scheme, or that need another option."""
    for key in ("endpoint", "region"):
        if scheme in ("file", "host") and plan.get((*STORE, key), ""):
            yield (*STORE, key), f"{key} is only for object stores, and the store is {scheme}://; remove {key}"
    yield from s3_setting_errors(plan, scheme)


def s3_setting_errors(plan: PlanView, scheme: str) -> Iterator[PathAndMessage]:
    """Yield the errors of the store's settings that only S3 has."""
    if plan.get((*STORE, "addressing"), "") == "host" and scheme != "s3":
        yield (*STORE, "addressing"), f"addressing is only for s3://, and the store is {scheme}://; remove addressing"
    server_side = plan.get((*STORE, "serverSideEncryption"), "")
    if server_side and scheme != "s3":
        key = "serverSideEncryption"
        yield (*STORE, key), f"{key} is only for s3://, and the store is {scheme}://; remove {key}"
    if plan.get((*STORE, "kmsKey"), "") and server_side != "aws:kms":
        yield (*STORE, "kmsKey"), "kmsKey needs serverSideEncryption: aws:kms; set both, or remove kmsKey"


def warnings(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield warnings about settings that are allowed but rarely intended."""
    yield from warn_sudo(plan)
    url = plan.get((*STORE, "url"))
    if isinstance(url, str) and url.startswith("host://"):
        yield (
            (*STORE, "url"),
            "the store is on a node of this cluster, and would be lost with that node; keep copies elsewhere too",
        )
    if plan.get((*SPEC, "encrypt", "recipients"), []) == [] and not plan.get((*STORE, "allowUnencrypted"), False):
        yield (
            (*SPEC, "encrypt", "recipients"),
            "snapshots are not encrypted: anyone who can read the store can read every Secret of the cluster; create "
            "a key with age-keygen, and add its public key here",
        )


def build(data: Values, file: Path, text: bytes, base: Path) -> Backup:
    """Build the plan from checked values; this cannot fail. Relative local paths start from the directory ``base``."""
    spec = data["spec"]
    metrics = spec.get("metrics", "")
    tiers = {
        tier: spec.get("keep", {}).get(tier, getattr(DEFAULT_KEEP, tier))
        for tier in RetentionCounts.__dataclass_fields__
    }
    follow_ages = {key: parse_age(value) for key, value in spec.get("follow", {}).items()}
    return Backup(
        name=data["metadata"]["name"],
        ticket=data["metadata"].get("ticket", ""),
        store=build_store_location(spec["store"]),
        hosts=_build_hosts(data, file, text, base),
        compress=spec.get("compress", True),
        bundle=spec.get("bundle", False),
        external_ca=spec.get("externalCA", False),
        recipients=tuple(spec.get("encrypt", {}).get("recipients", ())),
        allow_unencrypted=spec["store"].get("allowUnencrypted", False),
        keep=RetentionCounts(**tiers),
        schedule=_build_schedule(spec.get("schedule", {})),
        follow=LogShipping(**follow_ages, wanted="follow" in spec),
        drill=_build_weekly_drill(spec["drill"].get("identityFile", ""), base) if "drill" in spec else None,
        sign=absolute_local_path(spec["sign"], base) if spec.get("sign") else None,
        signed_by=tuple(spec.get("signedBy", ())),
        metrics=absolute_local_path(metrics, base) if metrics else None,
        file=file,
        text=text,
    )


def build_store_location(store: Values) -> StoreLocation:
    """Build ``spec.store`` from checked values."""
    given = {name: store[key] for key, name in _STORE_FIELD_BY_KEY.items() if key in store}
    given.setdefault("url", "")
    return StoreLocation(**given)


def store_as_plan_values(store: StoreLocation) -> dict[str, str]:
    """Return ``spec.store`` for a plan that is derived from this one."""
    default = StoreLocation("")
    names = _STORE_FIELD_BY_KEY.items()
    return {key: getattr(store, name) for key, name in names if getattr(store, name) != getattr(default, name)}


def signature_as_plan_values(signed_by: Sequence[str]) -> dict[str, Any]:
    """Return the keys of ``spec.snapshot`` with which a restore or drill plan requires one of these signatures."""
    return {"require": "signed", "signedBy": list(signed_by)} if signed_by else {}


def _build_hosts(data: Values, file: Path, text: bytes, base: Path) -> Plan:
    """Return the hosts, as a plan without an operation."""
    spec = data["spec"]
    timeout_values = spec.get("timeouts", {})
    timeouts = Timeouts(
        command=TimeLimit(parse_duration(timeout_values.get("command", "60s")), COMMAND_TIMEOUT_KEY),
        restore=TimeLimit(parse_duration(timeout_values.get("save", "30m")), "spec.timeouts.save"),
    )
    nodes = [build_node(node, spec.get("ssh", {}), spec.get("paths", {}), base) for node in spec["nodes"]]
    return Plan(
        name=data["metadata"]["name"],
        nodes=with_command_timeout(nodes, timeouts),
        tools=build_tools(spec.get("tools", {}), base),
        timeouts=timeouts,
        runs_as=build_runs_as(spec),
        file=file,
        text=text,
    )


def _build_schedule(values: Values) -> Schedule:
    fields: dict[str, Any] = {_SCHEDULE_FIELD_BY_KEY.get(key, key): value for key, value in values.items()}
    if "deadline" in fields:
        fields["deadline"] = parse_duration(fields["deadline"])
    return Schedule(**fields)
