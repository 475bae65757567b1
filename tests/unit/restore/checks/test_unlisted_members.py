"""A living member outside the plan is found wherever it is named; who listens on the ports is who the steps stop."""

import json
from collections.abc import Callable, Sequence
from dataclasses import replace

import pytest
import yaml

from runbook.hosts.programs import member_database, outside_members
from runbook.hosts.programs.ports import REACH_SCRIPT
from runbook.plan.finding import Finding, Severity
from runbook.plan.generation import OLD_DATA, Generation
from runbook.plan.step import Command, Result, Target
from runbook.restore.checks.preflight import api_servers, unlisted_members
from runbook.restore.checks.preflight.members import ADD_MEMBER, NEVER_START
from runbook.restore.checks.static_pods import listeners
from tests.support.broken_clusters import answers_at, api_yaml, etcd_yaml, with_manifests
from tests.support.container_flags import BOOLEANS_IN_TWO_WORDS, FORMS, SPELLINGS, Pod, command
from tests.support.golden import golden
from tests.support.healthy_cluster import (
    NODES,
    PLAN,
    RUN_INPUTS,
    Change,
    HealthyHosts,
    change_answer,
    findings,
    fixed_answer,
    member_json,
    not_ok,
    plain_argv,
    status_json,
)
from tests.support.unlisted_members import (
    CLIENT,
    LISTENS,
    M4,
    PEER,
    findings_of_check,
    with_listed_members,
    with_port_answers,
)

pytestmark = pytest.mark.slow

OK, WARNS, BLOCKS = Severity.OK, Severity.WARNS, Severity.BLOCKS
LISTED = {"ID": 99, "name": "m4", "peerURLs": [PEER], "clientURLs": ["https://m4.internal:3379"]}
REFUSED = "1 10.0.1.13 2380 bash: connect: Connection refused\n"


def named(urls: str) -> Change:
    return etcd_yaml("--initial-cluster=", f"--initial-cluster=m4={urls},")


SOURCES: dict[str, tuple[Change, str]] = {
    "etcd.yaml": (named(PEER), CLIENT),
    "etcd.yaml, another port": (named("https://10.0.1.13:12380"), CLIENT),
    "etcd.yaml, IPv6": (named("https://[fd00::13]:2380"), "https://[fd00::13]:2379"),
    "etcd.yaml, a name, http": (named("http://m4.internal:2380"), "http://m4.internal:2379"),
    "data": (with_listed_members(M4), "https://m4.internal:3379"),
    "API server": (api_yaml("servers=https://127.0.0.1:2379", f"servers={CLIENT}"), CLIENT),
    "member list": (
        change_answer(lambda words: "member" in words, fixed_answer(member_json(PLAN, extra=[LISTED])), on=""),
        "https://m4.internal:3379",
    ),
}


@pytest.mark.parametrize("source", SOURCES)
def test_a_living_member_is_found_wherever_it_is_named(source: str) -> None:
    change, url = SOURCES[source]
    (finding,) = [
        each_finding for each_finding in findings_of_check(change, answers_at(url)) if each_finding.severity is BLOCKS
    ]
    assert finding.do == ADD_MEMBER
    golden(finding.saw)


@pytest.mark.parametrize("form", FORMS)
def test_a_living_member_is_found_in_every_form_of_the_flag(form: str) -> None:
    def write(pod: Pod) -> str:
        if form in BOOLEANS_IN_TWO_WORDS:
            command(pod)[:] = [word for word in command(pod) if not word.endswith("=true")]
        FORMS[form](pod)
        return yaml.safe_dump(pod, width=4096)

    _found_in(write)


@pytest.mark.parametrize("spelling", SPELLINGS)
def test_a_living_member_is_found_in_every_spelling(spelling: str) -> None:
    _found_in(SPELLINGS[spelling])


def is_running_m4(finding: Finding) -> bool:
    """Only a member that answers gets this advice."""
    return finding.do == ADD_MEMBER and all(datum in finding.saw for datum in ("m4", PEER, "etcd.yaml", "m2"))


def _found_in(write: Callable[[Pod], str]) -> None:
    def edit(found: dict[str, str | None]) -> None:
        pod: Pod = yaml.safe_load(found["etcd.yaml"] or "")
        words = command(pod)
        words[1:] = [f"{word},m4={PEER}" if word.startswith("--initial-cluster=") else word for word in words[1:]]
        found["etcd.yaml"] = write(pod)

    blocked = [
        finding for finding in findings_of_check(with_manifests(edit), answers_at(CLIENT)) if finding.severity is BLOCKS
    ]
    assert [is_running_m4(finding) for finding in blocked] == [True]


@pytest.mark.parametrize("mark", ["'", '"'])
def test_quotes_within_the_flag_hide_no_member(mark: str) -> None:
    """With its data in place etcd no longer reads --initial-cluster, and runs with any text there."""

    def edit(found: dict[str, str | None]) -> None:
        pod: Pod = yaml.safe_load(found["etcd.yaml"] or "")
        command(pod).append(f"--initial-cluster={mark}m2={NODES[1].peer_urls[0]},m4={PEER}{mark}")
        found["etcd.yaml"] = yaml.safe_dump(pod, width=4096)

    (finding,) = findings_of_check(with_manifests(edit), answers_at(CLIENT))
    assert (finding.severity, is_running_m4(finding)) == (BLOCKS, True)


@pytest.mark.parametrize("url", ["https://10.0.1.13:2380x", "https://[fd00::13:2380", "https://10.0.1.13:99999"])
def test_a_member_whose_address_cannot_be_read_blocks(url: str) -> None:
    """Nobody can ask it whether it lives."""
    (finding,) = findings_of_check(named(url))
    assert (finding.severity, url in finding.saw) == (BLOCKS, True)
    golden(finding.saw)


@pytest.mark.parametrize("source", ["etcd.yaml", "data"])
def test_a_peer_port_that_listens_blocks_too(source: str) -> None:
    change, _ = SOURCES[source]
    (finding,) = findings_of_check(change, with_port_answers(LISTENS))
    assert finding.severity is BLOCKS
    golden(finding.saw)
    (finding,) = findings_of_check(change, with_port_answers(REFUSED))
    assert (finding.severity, finding.do) == (WARNS, NEVER_START)


def test_every_address_is_asked_as_it_is_written() -> None:
    hosts = HealthyHosts(PLAN, [with_listed_members(M4), named("https://10.0.1.13:12380,m4=http://[fd00::13]:2380")])
    findings(hosts=hosts)
    asked = [
        plain_argv(each_command) for asks in hosts.asked for commands in asks.values() for each_command in commands
    ]
    (urls,) = [words[4].split() for words in asked if words[2:3] == (outside_members.ASK_SCRIPT,)]
    assert {"https://m4.internal:3379", "https://10.0.1.13:2379", "http://[fd00::13]:2379"} == set(urls)
    (knocked,) = [words[5:] for words in asked if words[2:3] == (REACH_SCRIPT,) and "12380" in words]
    pairs = set(zip(knocked[::2], knocked[1::2], strict=True))
    assert pairs == {("10.0.1.13", "12380"), ("fd00::13", "2380"), ("10.0.1.13", "2380")}


def test_another_name_of_a_planned_host_is_no_stranger() -> None:
    """The planned member itself answers at it, so its peer port may listen."""
    url = "https://cp1.internal:2380"
    changes = [etcd_yaml("--initial-cluster=", f"--initial-cluster=m1={url},")]
    listens = with_port_answers("0 cp1.internal 2380 \n")
    (finding,) = findings_of_check(*changes, answers_at("https://cp1.internal:2379", member="m1"), listens)
    assert finding.do != ADD_MEMBER
    assert finding.severity is not BLOCKS


@pytest.mark.parametrize(("name", "port"), [("m1", 2379), ("default", 2379), ("m1", 6443)])
def test_a_planned_host_under_another_port_is_no_stranger(name: str, port: int) -> None:
    """Without a quorum, its etcd holds the client port open, and answers nobody."""
    listed = with_listed_members({"id": 1, "name": name, "peerURLs": [f"https://10.0.1.10:{port}"]})
    assert [finding.severity for finding in findings_of_check(listed, with_port_answers(f"0 10.0.1.10 {port} \n"))] == [
        OK
    ]


@pytest.mark.parametrize(
    ("name", "sign_of_life"),
    [
        ("m4", with_port_answers("0 10.0.1.10 12380 \n")),
        ("m1", answers_at("https://10.0.1.10:12379")),
        ("m1", change_answer(outside_members.LISTS_SCRIPT, fixed_answer("list https://10.0.1.10:12380 10.0.1.10\n"))),
    ],
)
def test_a_second_etcd_on_a_planned_host_is_a_stranger(name: str, sign_of_life: Change) -> None:
    urls = {"peerURLs": ["https://10.0.1.10:12380"], "clientURLs": ["https://10.0.1.10:12379"]}
    assert [
        finding.severity
        for finding in findings_of_check(with_listed_members({"id": 4, "name": name, **urls}), sign_of_life)
    ] == [BLOCKS]


def servers(urls: str) -> Change:
    return api_yaml("--etcd-servers=https://127.0.0.1:2379", f"--etcd-servers={urls}")


def resolves(*rows: str) -> Change:
    return change_answer(api_servers.RESOLVE_SCRIPT, fixed_answer("".join(f"{row}\n" for row in rows)))


MEMBERS = ",".join(node.client_urls[0] for node in NODES)
BY_NAME = "https://etcd1.internal:2379,https://etcd2.internal:2379,https://etcd3.internal:2379"
NAMES = tuple(f"etcd{i + 1}.internal 10.0.1.{10 + i}" for i in range(3))


@pytest.mark.parametrize(
    "changes",
    [
        [servers(MEMBERS)],
        [servers("https://10.0.1.10:2379,https://10.0.1.12:2379")],
        [servers("10.0.1.11:2379,https://CP3.internal:2379/")],
        [servers(BY_NAME), resolves(*NAMES), answers_at(*BY_NAME.split(","), member="m1")],
    ],
    ids=["all", "the others", "other spellings", "by name"],
)
def test_an_api_server_may_name_all_members_of_the_plan(changes: list[Change]) -> None:
    """They are stopped, restored and started together: a warning, and nothing in the way."""
    reported_findings = not_ok(findings(*changes))
    assert [(finding.check, finding.host, finding.severity) for finding in reported_findings] == [
        ("ApiServerManifest", "m2", WARNS)
    ], reported_findings


def test_an_api_server_that_names_one_etcd_outside_of_the_plan() -> None:
    for changes in (
        [servers(f"{MEMBERS},https://10.0.9.9:2379")],
        [servers(f"{MEMBERS},https://10.0.1.10:4001")],
        [servers(BY_NAME), resolves(*NAMES[:2], "etcd3.internal 10.0.9.9")],
    ):
        (finding,) = [
            each_finding
            for each_finding in findings(*changes)
            if each_finding.check == "ApiServerManifest" and each_finding.severity is BLOCKS
        ]
        assert finding.saw.count("https://") == 1


def test_planned_members_are_not_asked_again() -> None:
    """By host and port, whatever else their URLs say."""
    every = ",".join(f"{node.name}={node.peer_urls[0]}/" for node in NODES)
    (finding,) = findings_of_check(
        etcd_yaml("--initial-cluster=", f"--initial-cluster={every},"),
        with_listed_members(*({"id": 1, "peerURLs": list(node.peer_urls), "name": node.name} for node in NODES)),
        api_yaml("servers=https://127.0.0.1:2379", "servers=https://[::1]:2379,https://10.0.1.10:2379"),
    )
    assert finding.severity is OK


def test_too_many_unplanned_members_and_a_slow_read_of_the_member_list_are_reported() -> None:
    many = [
        {**M4, "name": f"x{i}", "peerURLs": [f"https://10.7.0.{i}:2380"]}
        for i in range(outside_members.MAX_UNPLANNED + 1)
    ]
    (more,) = [finding for finding in findings_of_check(with_listed_members(*many)) if finding.host == "m2"]
    assert f" {outside_members.MAX_UNPLANNED} " in more.saw
    (late,) = not_ok(findings_of_check(change_answer(member_database.NAMED, fixed_answer("late\n"))))
    assert f" {unlisted_members.READING_SECONDS} s" in late.saw
    golden(more.saw, late.saw)


def test_a_check_that_cannot_ask_further_does_not_pass(monkeypatch: pytest.MonkeyPatch) -> None:
    def broken(_self: object, target: Target, *_: Sequence[Result]) -> Sequence[Command]:
        raise RuntimeError("odd")

    monkeypatch.setattr(unlisted_members.Peers, "follow_up_commands", broken)
    assert [finding.severity for finding in findings_of_check()] == [BLOCKS]


def test_a_silent_host_is_not_asked_further() -> None:
    reported_findings = findings(named(PEER), silent=["m2"])
    assert not [finding for finding in reported_findings if finding.check == "Peers" and finding.severity is not OK]


def test_a_learner_that_never_started_becomes_no_voter() -> None:
    never = {"ID": 98, "peerURLs": [PEER], "isLearner": True}
    change = change_answer(lambda words: "member" in words, fixed_answer(member_json(PLAN, extra=[never])), on="")
    odd = not_ok(findings(change))
    assert [finding.check for finding in odd] == ["Members"]
    golden(odd[0].saw)


def test_a_learner_in_the_plan_that_never_started_is_named() -> None:
    """It has no name in the cluster yet."""
    never = json.loads(member_json(PLAN))
    never["members"][2] |= {"name": "", "isLearner": True}
    (finding,) = [
        each_finding
        for each_finding in findings_of_check(
            change_answer("member", fixed_answer(json.dumps(never)), on=""), check="Members"
        )
        if each_finding.saw.endswith(": m3")
    ]
    golden(finding.saw)


# --- who listens ---

ETCD = "e" * 64


def listening(old: str, new: str) -> Change:
    def answer(_: Target, result: Result) -> Result:
        assert old in result.out
        return Result(0, result.out.replace(old, new))

    return change_answer(listeners.LISTENERS_SCRIPT, answer)


@pytest.mark.parametrize(
    ("change", "severity"),
    [
        # containerd says the process, or only the control group tells; a shell in the container started etcd.
        (listening(f"container etcd {ETCD} 100", f"container etcd {ETCD} <no value>"), OK),
        (listening(f"0::/kubepods/{ETCD}", "0::/x"), OK),
        (listening("process 100 ,100 ", "process 100 ,100,99 "), OK),
        (listening(f"container etcd {ETCD} 100", f"container etcd {ETCD} 99"), OK),
        # another runtime, another name, no container at all
        (listening(f"container etcd {ETCD} 100\n", ""), BLOCKS),
        (listening(f"container etcd {ETCD} 100", f"container etcd {'f' * 64} 7"), BLOCKS),
        (listening('(("kube-apiserver",pid=200', '(("haproxy",pid=7'), BLOCKS),
        # nothing listens: a dead cluster
        (change_answer(listeners.LISTENERS_SCRIPT, fixed_answer("")), OK),
        # ss shows no process
        (listening(' users:(("etcd",pid=100,fd=7))', ""), OK),
        (change_answer(listeners.LISTENERS_SCRIPT, fixed_answer("listen LISTEN 0 4096 *:2379 *:*\n")), BLOCKS),
    ],
)  # fmt: skip
def test_a_listener_passes_only_if_it_is_a_container_that_the_restore_will_stop(
    change: Change, severity: Severity
) -> None:
    (finding,) = [
        each_finding for each_finding in findings_of_check(change, check="Listeners") if each_finding.host == "m2"
    ]
    assert finding.severity is severity, finding
    golden(finding.saw)


def test_the_listener_check_uses_the_ports_of_the_plan() -> None:
    node = replace(NODES[0], client_urls=("https://10.0.1.10:3379",), peer_urls=("https://10.0.1.10:3380",))
    (question,) = listeners.Listeners().host_commands(Target(PLAN, RUN_INPUTS, node))
    assert plain_argv(question)[4:] == ("3379|3380|6443|2381", "etcd", "kube-apiserver")


def other(port: int, group: str) -> Change:
    """A process that is no container of etcd's has one more socket."""
    lines = f'listen LISTEN 0 9 127.0.0.1:{port} 0.0.0.0:* users:(("etcd",pid=7,fd=3))\nprocess 7 ,7 0::{group}\n'
    return change_answer(listeners.LISTENERS_SCRIPT, lambda _n, result: Result(0, result.out + lines))


@pytest.mark.parametrize("port", [2379, 2380, 2381])
@pytest.mark.parametrize(
    ("group", "stop"),
    [
        ("/system.slice/etcd.service", "etcd.service"),
        ("/system.slice/system-etcd.slice/etcd@main.service", "etcd@main.service"),
        (f"/system.slice/podman-etcd.service/libpod-payload-{'c' * 64}", "podman-etcd.service"),
        (f"/system.slice/docker-{'c' * 64}.scope", ""),
        (f"/system.slice/docker.service/{'c' * 64}", ""),
        ("/user.slice/user-0.slice/user@0.service/app.slice/etcd.service", ""),
        ("/user.slice/user-0.slice/session-1.scope", ""),
    ],
    ids=["unit", "template", "podman", "docker scope", "docker", "user unit", "session"],
)
def test_another_process_on_etcd_s_ports_is_named_with_its_unit(port: int, group: str, stop: str) -> None:
    (finding,) = [
        each_finding
        for each_finding in findings_of_check(other(port, group), check="Listeners")
        if each_finding.severity is not OK
    ]
    assert (finding.severity, f"127.0.0.1:{port} " in finding.saw) == (BLOCKS, True)
    assert stop in finding.do
    assert ("--now" in finding.do) == bool(stop)
    golden(finding.saw, finding.do)


def test_another_process_may_use_the_default_metrics_port_if_etcd_does_not() -> None:
    elsewhere = etcd_yaml("http://127.0.0.1:2381", "http://127.0.0.1:9102")
    assert {finding.severity for finding in findings_of_check(elsewhere, other(2381, "/x"), check="Listeners")} == {OK}


def test_the_listener_check_leaves_a_failing_container_runtime_to_another_check() -> None:
    assert [
        finding.host
        for finding in findings_of_check(
            change_answer(listeners.LISTENERS_SCRIPT, fixed_answer("runtime failed\n")), check="Listeners"
        )
    ] == [
        "m1",
        "m3",
    ]


BACK = replace(RUN_INPUTS, generation=Generation(1, OLD_DATA, previous_status="complete", token="t", source_host="m1"))
"""A rollback that restores; the run's plan is pinned, so nobody can add a node to it any more."""


@pytest.mark.parametrize("source", SOURCES)
def test_a_member_that_joined_since_the_restore_blocks_a_rollback(source: str) -> None:
    """The restored cluster would live on in it, beside the old data: two clusters that both take writes."""
    change, url = SOURCES[source]
    reported_findings = findings(change, answers_at(url), group="return", inputs=BACK)
    blocked = [finding for finding in reported_findings if finding.check == "Peers" and finding.severity is BLOCKS]
    assert blocked
    assert not any("spec.nodes" in finding.do for finding in blocked)


def test_a_rollback_of_one_node_knows_the_members_that_joined_it() -> None:
    """The others joined the restored node anew, as after any restore of a single one: they have the majority."""
    alone = replace(PLAN, nodes=NODES[:1])
    status = change_answer(lambda words: "--cluster" in words, fixed_answer(status_json(PLAN)), on="")
    listed = change_answer(lambda words: "member" in words, fixed_answer(member_json(PLAN)), on="")
    reported_findings = findings(status, listed, group="return", plan=alone, inputs=BACK)
    assert {finding.check for finding in reported_findings if finding.severity is BLOCKS} >= {"Members"}
    assert not any("spec.nodes" in finding.do for finding in reported_findings)


def test_a_rollback_goes_on_beside_members_that_are_gone() -> None:
    """Their etcd does not answer, and nothing listens: they cannot become a cluster of their own."""
    reported_findings = findings(SOURCES["data"][0], with_port_answers(REFUSED), group="return", inputs=BACK)
    assert not [
        finding for finding in reported_findings if finding.check in ("Peers", "Members") and finding.severity is BLOCKS
    ]


def test_a_port_that_only_listens_does_not_bar_the_way_back() -> None:
    """A snapshot of another cluster names that cluster's members, and they live: it is no reason to stay."""
    reported_findings = findings(SOURCES["data"][0], with_port_answers(LISTENS), group="return", inputs=BACK)
    assert [finding.severity for finding in reported_findings if finding.check == "Peers"] == [WARNS]


@pytest.mark.parametrize(
    ("ignored", "is_refused", "severity"),
    [
        ("certificates", True, BLOCKS),
        ("client-certificate", True, BLOCKS),
        ("certificates", False, WARNS),
        ("disk-space", True, WARNS),
    ],
)
def test_an_ignored_login_hides_no_member_from_a_rollback(ignored: str, is_refused: bool, severity: Severity) -> None:
    refusal = change_answer(
        lambda words: "member" in words, lambda *_: Result(1, err="tls: expired certificate"), on=""
    )
    changes = [with_listed_members(M4), with_port_answers(LISTENS), *[refusal] * is_refused]
    results = findings(*changes, group="return", inputs=BACK.ignoring([ignored]))
    (finding,) = (f for f in results if f.check == "Peers")
    assert finding.severity is severity
    assert "block the port" in finding.do
