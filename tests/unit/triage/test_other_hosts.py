"""Triage logs in to the hosts that it learns of only with consent."""

import pytest

from runbook.base.errors import Refused
from runbook.hosts.remote_command import unanswered_result
from runbook.plan.plan import Ssh
from runbook.plan.trouble import HostFailure, HostFailureCause
from runbook.triage.examine import TriageOptions
from runbook.triage.other_hosts import HostFinder, HostLead
from runbook.triage.plan_writing.init import InitRequest
from runbook.triage.run import run_triage
from tests.support.discovered_hosts import Machines
from tests.support.driver import discovery

responder = discovery.responder
FIRST = "ops@10.0.1.10:2222"
ALL = {FIRST, "ops@10.0.1.11:2222", "ops@10.0.1.12:2222"}


def start(responder, finder, *hosts):
    return finder.ask_hosts(InitRequest(hosts or (FIRST,), Ssh(known_hosts_file=responder.known), verb="triage"))[:2]


@pytest.mark.parametrize(
    ("consent", "visited", "note"),
    [
        ({}, {FIRST}, "hosts-not-visited"),
        ({"agrees": lambda _: False}, {FIRST}, "hosts-not-visited"),
        ({"agrees": lambda question: "ops@10.0.1.12:2222" in question}, ALL, "hosts-discovered"),
        ({"discover": True}, ALL, "hosts-discovered"),
    ],
)
def test_the_members_get_the_same_login(responder, consent, visited, note):
    asked, _ = start(responder, finder := HostFinder(**consent))
    assert (set(asked.hosts), len(responder.asked)) == (visited, len(visited))
    assert [(id_, "10.0.1.12" in text) for id_, text in finder.notes()] == [(note, True)]


def test_nothing_is_asked_or_said_if_all_are_named(responder):
    responder.machines[2].up = False
    start(responder, finder := HostFinder(agrees=pytest.fail), *ALL)
    assert not list(finder.notes())


def test_discover_leaves_out_what_only_the_nodes_name(responder):
    asked, seen = start(responder, finder := HostFinder(discover=True))
    found = [
        HostLead("original", ("10.9.9.9",), "the Nodes"),
        HostLead("", ("127.0.0.1", "-x"), "settings", is_current=True),
    ]
    assert finder.widen_request(asked, seen, found) is None
    assert "10.9.9.9" in dict(finder.notes())["hosts-not-visited"]
    assert HostFinder(agrees=bool).widen_request(asked, seen, found).hosts[3:] == ("ops@10.9.9.9:2222",)


def test_triage_ends_if_no_host_lets_it_in(responder, monkeypatch):
    refused = unanswered_result(HostFailure("refused", HostFailureCause.LOGIN_REFUSED))
    monkeypatch.setattr(Machines, "ask", lambda _, asks: {name: [refused] * len(asks[name]) for name in asks})
    with pytest.raises(Refused) as error:
        run_triage(InitRequest((FIRST,), Ssh(), verb="triage"), TriageOptions(0), None, str)
    assert error.value.reference == "login-refused"
