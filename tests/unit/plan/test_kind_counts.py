"""A kind's name agrees with the number before it."""

import pytest

from runbook.plan.kinds import inflect_kind


@pytest.mark.parametrize(
    ("kind", "singular", "plural"),
    [
        ("nodes", "node", "nodes"),
        ("leases", "lease", "leases"),
        ("storageclasses", "storageclass", "storageclasses"),
        ("networkpolicies", "networkpolicy", "networkpolicies"),
        ("ingress", "ingress", "ingresses"),
        ("things.x.io", "things.x.io object", "things.x.io"),
        ("other", "other key", "other keys"),
    ],
)
def test_a_kind_is_singular_for_one_object_and_plural_for_two(kind, singular, plural):
    assert (inflect_kind(1, kind), inflect_kind(2, kind)) == (singular, plural)
