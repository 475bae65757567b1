"""The bucket in the host name. The mock is also the proxy, so no name has to be resolved."""

import shlex

import pytest
import yaml

from runbook.plan.file.backup import build_store_location, store_as_plan_values
from runbook.plan.plan import StoreLocation
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.buckets import ObjectStorage
from runbook.triage.plan_writing.plan_writer import store_settings
from tests.support.driver.in_process import invoke
from tests.support.mock_store import running_mock_store


@pytest.fixture
def mock(monkeypatch, tmp_path):
    with running_mock_store(monkeypatch, tmp_path) as store:
        for name in ("HTTP_PROXY", "http_proxy"):
            monkeypatch.setenv(name, store.endpoint)
        for name in ("NO_PROXY", "no_proxy"):
            monkeypatch.delenv(name, raising=False)
        store.endpoint = store.endpoint.replace("127.0.0.1", "localhost")
        yield store


def write_plan(file, kind, url, settings):
    spec = {"nodes": [{"name": "m1", "host": "127.0.0.1", "peerURLs": ["https://127.0.0.1:2380"]}]}
    if kind == "EtcdBackup":
        spec["store"] = {"url": url, **settings}
    else:
        spec["snapshot"] = {"from": f"{url}?latest", "store": settings}
    document = {"apiVersion": "runbook/v1", "kind": kind, "metadata": {"name": "prod"}, "spec": spec}
    file.write_text(yaml.safe_dump(document))
    return str(file)


def find_addresses(mock):
    return {(request.headers["Host"].partition(":")[0], request.path.rstrip("/")) for request in mock.requests}


@pytest.mark.parametrize("kind", ["EtcdBackup", "EtcdRestore"])
@pytest.mark.parametrize(
    ("addressing", "address"),
    [
        pytest.param("path", ("localhost", "/bucket"), id="path"),
        pytest.param("host", ("bucket.localhost", ""), id="host"),
    ],
)
def test_a_plan_says_where_the_bucket_is_named(mock, tmp_path, kind, addressing, address):
    plan = write_plan(tmp_path / "p.yaml", kind, "s3://bucket/p", {"endpoint": mock.endpoint, "addressing": addressing})
    done = invoke("snapshot", "list", plan)
    assert done.exit_code == 0, done.output
    assert find_addresses(mock) == {address}


def test_a_printed_command_keeps_the_addressing(mock):
    store = ObjectStorage(StoreLocation("s3://bucket/p", mock.endpoint, addressing="host"))
    done = invoke(*shlex.split(store.command_line("list"))[1:])
    assert done.exit_code == 0, done.output
    assert find_addresses(mock) == {("bucket.localhost", "")}


def test_the_endpoint_may_come_from_the_environment(mock, monkeypatch):
    monkeypatch.setenv("AWS_ENDPOINT_URL_S3", mock.endpoint)
    ObjectStorage(StoreLocation("s3://bucket/p", addressing="host")).entries()
    assert find_addresses(mock) == {("bucket.localhost", "")}


def test_derived_plans_keep_the_addressing():
    location = StoreLocation("s3://bucket/p", addressing="host")
    assert build_store_location(store_as_plan_values(location)) == location
    assert store_settings(location) == {"addressing": "host"}


def test_an_ip_address_cannot_have_the_bucket_in_it(mock):
    with pytest.raises(StoreTrouble, match="IP address"):
        ObjectStorage(StoreLocation("s3://bucket/p", "http://127.0.0.1:1", addressing="host"))


@pytest.mark.parametrize("kind", ["EtcdBackup", "EtcdRestore"])
def test_only_s3_takes_the_setting(tmp_path, kind):
    plan = write_plan(tmp_path / "p.yaml", kind, "gs://bucket/p", {"addressing": "host"})
    done = invoke("validate", plan)
    assert done.exit_code == 2
    assert "addressing is only for s3://" in done.output
