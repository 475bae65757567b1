"""Triage finds the key of a value that keeps an API server from listing a kind."""

import base64
import json

import pytest

from runbook.control_plane.facts.collecting import Visit
from runbook.control_plane.facts.collectors.damaged_objects import DAMAGED_KEYS
from runbook.plan.step import Result, Target
from tests.support.healthy_cluster import PLAN, RUN_INPUTS
from tests.support.survey_cases import facts_of

SOUND = json.dumps({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}}).encode()


def visit_after(resource, reason="proto: illegal wireType 6"):
    line = f"cacher ({resource}): unexpected ListAndWatch error: failed to list: {reason}"
    facts = facts_of({"hosts": {"m2": {"logged": [{"service": "kube-apiserver", "line": line}]}}})
    return Visit(Target(PLAN, RUN_INPUTS, PLAN.nodes[0]), known=facts)


def answer_with(values, *, more=False):
    pairs = [
        {"key": base64.b64encode(key.encode()).decode(), "value": base64.b64encode(value).decode()}
        for key, value in values.items()
    ]
    return {"page": Result(0, json.dumps({"kvs": pairs, "more": more}))}


def test_only_the_damaged_value_is_named_and_not_an_encrypted_one():
    collecting = DAMAGED_KEYS.collect(visit_after("deployments.apps"))
    next(collecting)
    first_page = {"/registry/deployments/a/secret": b"k8s:enc:aescbc:v1:key:...", "/registry/deployments/a/web": SOUND}
    second_question = collecting.send(answer_with(first_page, more=True))["page"]
    with pytest.raises(StopIteration) as end:
        collecting.send(answer_with({"/registry/deployments/shop/cart": SOUND[:-1]}))
    assert "/registry/deployments/a/web " in second_question.argv
    assert end.value.value == ("/registry/deployments/shop/cart",)


@pytest.mark.parametrize(
    ("resource", "prefix"),
    [
        ("deployments.apps", "/registry/deployments/"),
        ("services", "/registry/services/specs/"),
        ("nodes", "/registry/minions/"),
        ("moons.example.com", "/registry/example.com/moons/"),
    ],
)
def test_only_the_keys_of_that_kind_are_read(resource, prefix):
    assert prefix in next(DAMAGED_KEYS.collect(visit_after(resource)))["page"].argv


def test_nothing_is_read_if_a_conversion_webhook_is_down():
    assert DAMAGED_KEYS.is_needed(visit_after("moons.example.com"))
    assert not DAMAGED_KEYS.is_needed(visit_after("moons.example.com", "conversion webhook for a.b/v1 failed"))
