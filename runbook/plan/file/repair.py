"""The rules of a repair plan that its schema cannot express."""

from collections.abc import Iterator, Sequence
from itertools import product

from runbook.base.text import listed
from runbook.plan import repair_order
from runbook.plan.file import addresses, rules
from runbook.plan.file.builder import build_repair
from runbook.plan.file.problems import KeyPath, quote_value
from runbook.plan.file.rules import (
    API_HOSTS,
    ETCD_RUNS_AS,
    REPAIRS,
    PathAndMessage,
    PlanView,
    describe_choices,
    node_names,
)
from runbook.plan.file.supervisor_rules import CONTROL_PLANE_RUNS_AS
from runbook.plan.repair import Repair
from runbook.plan.repairs import KINDS
from runbook.plan.services import SYSTEMD

MAX_REPAIRS = 99


def errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield the errors of the hosts, of each entry, and of the entries' order."""
    yield from rules.run_errors(plan, moves_data=_moves_data(plan))
    entries = list(plan.entries(REPAIRS))
    names = node_names(plan)
    if len(entries) > MAX_REPAIRS:
        yield REPAIRS, f"found {len(entries)} repairs; allowed: at most {MAX_REPAIRS}"
        return
    entry_errors = [complaint for entry_key in entries for complaint in _entry_errors(plan, entry_key, names)]
    yield from entry_errors
    if names and not entry_errors and all(_is_valid_entry(plan, entry_key) for entry_key in entries):
        yield from _order_errors([build_repair(plan.get(entry_key)) for entry_key in entries], names)


def warnings(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield warnings about settings that are allowed but rarely intended."""
    yield from rules.warn_sudo(plan)
    yield from addresses.warnings(plan)


def _moves_data(plan: PlanView) -> bool:
    verbs = [verb for verb, kind in KINDS.items() if kind.removes_member or kind.adds_member]
    return any(plan.is_set((*entry_key, verb)) for entry_key, verb in product(plan.entries(REPAIRS), verbs))


def _is_valid_entry(plan: PlanView, entry_key: KeyPath) -> bool:
    entry = plan.get(entry_key)
    if not isinstance(entry, dict) or not all(plan.is_set((*entry_key, key)) for key in entry):
        return False
    return all(
        plan.is_set(item_key) for key in ("thenStart", "components") for item_key in plan.entries((*entry_key, key))
    )


def _entry_errors(plan: PlanView, entry_key: KeyPath, names: Sequence[str]) -> Iterator[PathAndMessage]:
    if not _is_valid_entry(plan, entry_key):  # the schema has reported it
        return
    entry = plan.get(entry_key)
    verbs = [verb for verb in KINDS if verb in entry]
    if len(verbs) != 1:
        yield (
            entry_key,
            f"found {listed(verbs) or 'no repair'}; allowed: exactly one of {', '.join(KINDS)} in each entry",
        )
        return
    (verb,) = verbs
    repair = build_repair(entry)
    for key in (key for key in entry if entry[key] and key not in repair.options):
        if accepting_verbs := listed(kind.verb for kind in KINDS.values() if key in kind.options):
            yield (*entry_key, key), f"{key} has no effect with {verb}; it belongs to {accepting_verbs}"
    if fault := repair.find_fault():
        yield (*entry_key, verb), fault
    named_nodes = [((*entry_key, verb), repair.target)] if repair.needs_host else []
    if repair.node in _api_only_names(plan):
        named_nodes = []
        if not repair.fits_api_host:
            allowed = ", ".join(kind.verb for kind in KINDS.values() if kind.fits_api_host)
            yield (
                (*entry_key, verb),
                f"found {quote_value(entry[verb])}, which has no etcd member; allowed on that host: {allowed}",
            )
    if entry.get("keepHistory"):
        named_nodes.append(((*entry_key, "keepHistory"), entry["keepHistory"]))
    yield from _layout_errors(plan, entry_key, repair)
    for where, name in (*named_nodes, *plan.texts((*entry_key, "thenStart"))):
        if names and name not in names:
            yield (
                where,
                f"found the node {quote_value(name)}, which is not in spec.nodes; {describe_choices(name, names)}",
            )
    if entry[verb] in entry.get("thenStart", ()):
        yield (
            (*entry_key, "thenStart"),
            f"found {quote_value(entry[verb])}, which this repair stops; name only other nodes",
        )


def _api_only_names(plan: PlanView) -> list[str]:
    """Return the names of the API servers' hosts that are not a member's too."""
    distinct_machines = set(rules.distinct_machine_entries(plan))
    return [plan.get((*entry_key, "name")) for entry_key in plan.entries(API_HOSTS) if entry_key in distinct_machines]


def _layout_errors(plan: PlanView, entry_key: KeyPath, repair: Repair) -> Iterator[PathAndMessage]:
    is_unit = plan.get(ETCD_RUNS_AS) == SYSTEMD
    if reason := repair.why_unfit_for_units(etcd_unit=is_unit, api_unit=plan.get(CONTROL_PLANE_RUNS_AS) == SYSTEMD):
        yield (*entry_key, repair.verb), reason
    for key in (key for key in ("manifestFrom", "configFile") if is_unit and plan.get((*entry_key, key))):
        yield (*entry_key, key), f"{key} is for a static pod; runbook finds the files of a systemd service itself"


def _order_errors(repairs: Sequence[Repair], names: Sequence[str]) -> Iterator[PathAndMessage]:
    for index, repair in enumerate(repairs):
        where = (*REPAIRS, index, repair.verb)
        name = quote_value(repair.target)
        earlier = repairs[:index]
        is_repeated = any(other.verb == repair.verb and other.target == repair.target for other in earlier)
        is_member = repair.target in repair_order.member_names_before(names, repairs, index)
        kinds_so_far = {type(other) for other in repairs[: index + 1] if not other.fences_host}
        started_nodes = (repair.target,) if repair.revives_etcd and not repair.adds_member else repair.then_start
        fenced_starts = [node for node in started_nodes if node in repair_order.fenced_nodes(earlier)]
        exclusive_verbs = sorted(kind.verb for kind in kinds_so_far if kind.needs_own_plan)
        if is_repeated and not repair.may_repeat:
            yield where, f"found {name} twice for {repair.verb}; remove one entry"
        elif reason := repair.why_misplaced(earlier):
            yield where, reason
        elif fenced_starts:
            yield (
                where,
                f"found {quote_value(fenced_starts[0])}, which an earlier entry fences; "
                "only replace or add can start a fenced node",
            )
        elif len(kinds_so_far) > 1 and exclusive_verbs:
            yield (
                where,
                f"found {exclusive_verbs[0]} together with another kind of repair; write a separate plan for each",
            )
        elif repair.adds_member and not repair.removes_member and is_member:
            yield where, f"found {name}, which an earlier entry has made a member; remove this entry"
        elif repair.needs_member and repair.target in names and not is_member:
            yield where, f"found {name}, which is not a member at this point of the plan; change the order, or use add"
        elif repair.needs_quorum and not repair_order.choose_witness(names, repairs, index):
            yield where, "this repair needs another working member; add one to spec.nodes, or restore the cluster"
