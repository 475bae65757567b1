"""Whether etcd's own URLs collide. Each expectation is what etcd 3.5.16 does."""

import pytest

from runbook.hosts.programs.host_config import MemberConfig, Setting
from runbook.hosts.programs.listen_ports import describe_port_conflict


@pytest.mark.parametrize(
    ("client_urls", "others", "collides"),
    [
        ("http://127.0.0.1:2379", {"listen-metrics-urls": "http://127.0.0.1:2379"}, True),
        ("http://127.0.0.1:2379", {"listen-metrics-urls": "http://[::]:2379"}, True),
        ("http://127.0.0.1:2379,http://0.0.0.0:2379", {}, True),
        ("http://127.0.0.1:2379,http://localhost:2379", {}, True),
        ("http://[::1]:2379,http://0.0.0.0:2379", {}, True),
        ("http://127.0.0.1:2379,http://127.0.0.1:2379", {}, False),
        ("http://127.0.0.1:2379", {"listen-metrics-urls": "http://127.0.0.2:2379"}, False),
        ("http://127.0.0.1:2379", {"listen-client-http-urls": "http://127.0.0.1:2379"}, False),
        ("http://127.0.0.1:2379", {"listen-metrics-urls": "http://127.0.0.1:2379", "socket-reuse-port": "true"}, False),
    ],
)
def test_a_conflict_is_named_only_if_etcd_cannot_listen(client_urls, others, collides):
    flags = {"listen-client-urls": client_urls, **others}
    config = MemberConfig(origin="etcd.yaml", settings={name: Setting(flags[name], f"--{name}") for name in flags})
    conflict = describe_port_conflict(config)
    assert [f"--{name}" in conflict for name in flags] == [collides] * len(flags)
