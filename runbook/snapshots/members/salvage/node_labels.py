"""Work out labels with which a lost Node keeps its pods. A kubelet fails a pod that does not match its Node. Pure.

Source: k8s.io/component-helpers, scheduling/corev1/nodeaffinity.
"""

import itertools
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence

from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

Terms = list[Json]
"""A Node must match one of them."""
_MAX_TRIES = 2000
_NUMBER = re.compile(r"-?[0-9]{1,18}")


def demands_of_pod(spec: Json | None) -> Iterator[Terms]:
    """Yield what a pod, or a template, asks of its Node."""
    for key, value in (field_at(spec, ("nodeSelector",)) or {}).items():
        yield _equality_terms(key, value)
    required = ("affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution", "nodeSelectorTerms")
    yield field_at(spec, required) or []


def demands_of_volume(volume: Json) -> Terms:
    """Return what a kubelet checks before it mounts a volume."""
    return field_at(volume, ("spec", "nodeAffinity", "required", "nodeSelectorTerms")) or []


def find_labels(node: str, demands: Iterable[Terms], likely: Mapping[str, str]) -> dict[str, str]:
    """Return labels that meet the demands, and then the ``likely`` ones. What contradicts earlier ones is left out."""
    distinct = sorted({repr(terms): terms for terms in demands}.values(), key=len)
    rule_sets: list[list[Json]] = [[]]
    for terms in (*distinct, *itertools.starmap(_equality_terms, likely.items())):
        fitting = [term for term in terms if all(_holds(rule, node) for rule in term.get("matchFields") or ())]
        longer = ([*rules, *(term.get("matchExpressions") or ())] for rules in rule_sets for term in fitting)
        rule_sets = [
            rules for rules in itertools.islice(longer, _MAX_TRIES) if _solve_labels(rules) is not None
        ] or rule_sets
    return _solve_labels(rule_sets[0]) or {}


def _equality_terms(key: str, value: str) -> Terms:
    return [{"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]}]


def _solve_labels(rules: Sequence[Json]) -> dict[str, str] | None:
    by_key, labels = defaultdict(list), {}
    for rule in rules:
        by_key[str(rule.get("key"))].append(rule)
    for key, key_rules in by_key.items():
        named = [value for rule in key_rules for value in rule.get("values") or ()]
        near = [str(int(value) + step) for value in filter(_NUMBER.fullmatch, named) for step in (1, -1)]
        fitting = [
            value for value in (None, "", *named, *near, "unknown") if all(_holds(rule, value) for rule in key_rules)
        ]
        if not fitting:
            return None
        if fitting[0] is not None:
            labels[key] = fitting[0]
    return labels


def _holds(rule: Json, value: str | None) -> bool:
    """True if a label's value satisfies a rule of a node selector. ``value`` is None for a label that is not set."""
    values = rule.get("values") or ()
    match rule.get("operator"):
        case "In":
            return value in values
        case "NotIn":
            return value not in values
        case "Exists":
            return value is not None
        case "DoesNotExist":
            return value is None
        case "Gt" | "Lt" as operator if value and value.isdecimal() and values and _NUMBER.fullmatch(values[0]):
            return int(value) > int(values[0]) if operator == "Gt" else int(value) < int(values[0])
    return False
