"""A real kube-apiserver judges the manifests of a fleet. It knows rules that no schema has."""

import contextlib

import pytest
import yaml

from runbook.drill import level_api, programs
from runbook.lab.guest.jsonhttp import Client
from tests.support.drills import Drills, source
from tests.support.fleets import EXAMPLE
from tests.unit.drill.conftest import drills as drills

pytestmark = [pytest.mark.lab, pytest.mark.long]


def test_the_api_server_accepts_all_objects_with_the_longest_name(drills: Drills) -> None:
    if not programs.cached_apiserver().exists():
        pytest.skip("needs `make kube-apiserver`")
    file = drills.home / "fleet.yaml"
    file.write_text(EXAMPLE.read_text().replace("platform", "x" * 40))
    with source() as etcd:
        etcd.etcdctl("del", "--prefix", "/registry/")
        url = level_api.start(etcd.box, etcd.tls, programs.cached_apiserver(), etcd.url, None, locked=False)
        with contextlib.closing(Client(url, etcd.tls, 30)) as client:
            namespace = {"name": "runbook", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}
            assert client.request("POST", "/api/v1/namespaces", {"metadata": namespace})[0] == 201
            for options in ((), ("--verify",)):
                account, policy, config, cronjob = yaml.safe_load_all(drills.type("fleet", "schedule", file, *options))
                job = cronjob["spec"]["jobTemplate"]["spec"]
                named = {"metadata": {"name": f"{cronjob['metadata']['name']}-29970000"}}
                for group, plural, body in (
                    ("api/v1", "serviceaccounts", account),
                    ("apis/networking.k8s.io/v1", "networkpolicies", policy),
                    ("api/v1", "configmaps", config),
                    ("apis/batch/v1", "cronjobs", cronjob),
                    ("apis/batch/v1", "jobs", named | {"spec": job | {"completions": 1000}}),
                    ("api/v1", "pods", job["template"] | named),
                ):
                    path = f"/{group}/namespaces/runbook/{plural}?fieldValidation=Strict"
                    status, answer = client.request("POST", path, body)
                    assert status == 201, answer
