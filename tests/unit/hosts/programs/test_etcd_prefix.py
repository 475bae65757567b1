"""The prefix of the keys is the one that the API server makes of its flag."""

from types import SimpleNamespace

import pytest

from runbook.hosts.programs.host_config import ApiServerConfig


@pytest.mark.parametrize(("flag", "prefix"), [("registry", "/registry"), ("//a//b/", "/a/b"), ("/", ""), ("", "")])
def test_the_prefix_is_a_clean_absolute_path(flag, prefix):
    assert ApiServerConfig.etcd_prefix.fget(SimpleNamespace(flag=lambda *_: flag)) == prefix
