"""What a hostile host, store or file says: each input costs at most 2 s and 200 MB, and never ends in a traceback."""

import contextlib
import json
import re
from collections.abc import Callable
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from runbook.base.untrusted import (
    ParseError,
    Untrusted,
    brief,
    from_json,
    from_yaml,
    load,
    number,
    parse_digits,
    short_repr,
)
from runbook.control_plane.checks.asking import Survey
from runbook.control_plane.checks.facts.host import API_URLS, CONFIG
from runbook.control_plane.checks.surveyed import LookingCheck, Surveyed, is_slow
from runbook.control_plane.facts.discovering.data import parse_stats
from runbook.control_plane.facts.records import Facts
from runbook.control_plane.supervisors import log_lines
from runbook.control_plane.supervisors.static_pods import container_logs, crictl, manifest_files, pod_manifest
from runbook.hosts import remote_command
from runbook.hosts.programs import etcd, key_listing, kubernetes
from runbook.hosts.session import Frame
from runbook.plan.check import Check
from runbook.plan.file import load as planfile
from runbook.plan.finding import Finding, Severity
from runbook.plan.states import ProbeVerdict, judge_answer
from runbook.plan.step import Command, Question, Result, RunInputs, Target
from runbook.plan.unknown_answer import Lack, select_unknown
from runbook.restore.checks.preflight import running_keys
from runbook.restore.checks.preflight.disk_space import SnapshotSizes
from runbook.snapshots.sources.copies.search import Listing
from runbook.snapshots.sources.opening import on_node
from runbook.snapshots.stores.sidecar import NoSidecar, Sidecar
from tests.support.check_facts import survey_answers
from tests.support.check_lists import all_checks
from tests.support.examples import examples
from tests.support.fake.sessions import plan
from tests.support.golden_errors import raises_golden
from tests.support.healthy_cluster import manifests_output, sample
from tests.support.resource_limits import run_within_limits

pytestmark = pytest.mark.slow
NINES = "9" * 5000
DEEP = "[" * 100_000
BOMB = "a: &a0 [x, x, x, x, x, x, x, x, x, x]\n" + "".join(
    f"{'b' * n}: &a{n} [{', '.join([f'*a{n - 1}'] * 10)}]\n" for n in range(1, 10)
)


# YAML.

POD = "kind: Pod\nmetadata: {name: etcd}\nspec:\n  containers:\n"
BOMBS = {
    "as the command": BOMB + POD + "  - name: etcd\n    command: *a9\n",
    "in the command": BOMB + POD + "  - name: etcd\n    command: [*a9]\n",
    "as a name": BOMB + POD + "  - name: *a9\n",
    "as the containers": BOMB + "kind: Pod\nmetadata: {name: etcd}\nspec: {containers: *a9}\n",
    "as the spec": BOMB + "kind: Pod\nmetadata: {name: etcd}\nspec: *a9\n",
    "as the volumes": BOMB + POD + "  - name: etcd\n  volumes: *a9\n",
    "as a hostPath": BOMB + POD + "  - name: etcd\n  volumes: [{name: x, hostPath: *a9}]\n",
    "as the kind": BOMB + "kind: *a9\n",
    "as a key": BOMB + "? *a9\n: x\n",
    "within itself": POD + "  - &a [*a]\n",
    "a map within itself": "&a {kind: *a}\n",
    "merged": BOMB + "<<: *a9\nkind: Pod\n",
    "deep": DEEP,
    "deep by aliases": "".join(f"a{n}: &a{n} [[[[[[[[*a{n - 1}]]]]]]]]\n" if n else "a0: &a0 x\n" for n in range(60)),
    "deep maps": "{a: " * 5000,
    "long": "- x\n" * 1_200_000,
    "many small": "[" + "x," * 400_000 + "]",
    "one long line": "kind: " + "x" * 4_000_000,
    "one long word, often": f"a: &a {'$$' * 100_000}\n" + POD + f"  - name: etcd\n    args: [{'*a, ' * 15_000}]\n",
    "many anchors": "".join(f"- &a{n} x\n" for n in range(60_000)),
    "a number of 5,000 digits": POD + f"  - name: etcd\n    securityContext: {{runAsUser: {NINES}}}\n",
}


@pytest.mark.parametrize("text", BOMBS.values(), ids=BOMBS.keys())
def test_a_hostile_manifest_is_refused_quickly(text: str) -> None:
    def assert_short_error() -> None:
        with pytest.raises(ParseError) as refused:
            pod_manifest.parse_manifest(text)
        assert len(str(refused.value)) < 1000

    run_within_limits(assert_short_error, seconds=5)


def test_a_manifest_with_a_few_aliases_is_read() -> None:
    pod = pod_manifest.parse_manifest(POD + "  - name: &n etcd\n    command: [*n, --name=m1]\n    image: *n\n")
    assert pod.command == ("etcd", "--name=m1")
    assert from_yaml("a: &a [1, 2]\nb: [*a, *a]") == {"a": ["1", "2"], "b": [["1", "2"], ["1", "2"]]}


# JSON, numbers, and values in messages.

JSONS = {
    "deep": DEEP,
    "deep maps": '{"a":' * 100_000,
    "a number of 5,000 digits": f'{{"exitCode": {NINES}}}',
    "many lists": "[" + "[]," * 1_300_000 + "[]]",
    "many maps": '[{"header":{}}' + ",{}" * 1_300_000 + "]",
    "a long text": '"' + "x" * 4_000_000 + '"',
    "no JSON": "\x1b]52;c;aGk=\x07" * 200_000,
}
READERS: dict[str, Callable[[str], Any]] = {
    "from_json": lambda text: from_json(text, "x"),
    "member list": etcd.parse_member_list,
    "alarms": etcd.parse_alarms,
    "endpoint status": etcd.parse_endpoint_status,
    "hashkv": etcd.parse_hashkv,
    "snapshot status": etcd.parse_snapshot_status,
    "nodes": kubernetes.parse_nodes,
    "pods": kubernetes.parse_pods,
    "containers": crictl.parse_containers,
    "sandboxes": crictl.parse_sandboxes,
    "sidecar": Sidecar.from_json,
    "last words": lambda text: container_logs.describe_last_exit(
        "etcd", f"{text}{log_lines.SEPARATOR}{text[:100_000]}"
    ),
}


@pytest.mark.parametrize("reader", READERS.values(), ids=READERS.keys())
@pytest.mark.parametrize("text", JSONS.values(), ids=JSONS.keys())
def test_hostile_json_is_refused_quickly(text: str, reader: Callable[[str], Any]) -> None:
    def assert_short_error() -> None:
        said = ""
        try:
            reader(text)
        except (ParseError, NoSidecar) as error:
            said = str(error)
        assert len(said) < 1000

    run_within_limits(assert_short_error, seconds=3.0)


def test_a_huge_answer_of_small_values_is_not_read() -> None:
    with raises_golden(ValueError):
        run_within_limits(lambda: load("[" + "[]," * 5_000_000 + "[]]"))


def test_a_value_is_shown_in_one_short_line_whatever_it_is() -> None:
    ring: list[Any] = []
    ring.append(ring)
    bomb: Any = "x"
    for _ in range(12):
        bomb = [bomb] * 10
    for value in (ring, bomb, "x" * 10_000_000, {"a": ring}, list(range(10**6)), None):
        assert len(run_within_limits(partial(short_repr, value))) <= 120
    assert len(run_within_limits(lambda: brief("x y " * 10_000_000))) <= 120
    with pytest.raises(ParseError):
        Untrusted({"a": bomb}, "x").text("a")
    with pytest.raises(ParseError):
        number(bomb, "x")


@given(st.text(alphabet="0123456789-+_² ٣\n", max_size=30))
def test_a_whole_number_is_digits_and_nothing_else(text: str) -> None:
    found = parse_digits(text)
    if found is not None:
        assert str(found).zfill(len(text)) == text
    assert parse_digits("9" * 20) is None
    assert parse_digits(NINES) is None
    assert parse_digits("0" * 19) == 0


def test_an_invalid_exit_code_is_read_as_unknown() -> None:
    for code in (NINES, "²", "٣", "-1", "", "0x1", "1e3", "1000"):
        assert remote_command._result_from_frame(Frame("0", code, b"", b""), 0.1, 10).code is None
    assert remote_command._result_from_frame(Frame("0", "255", b"", b""), 0.1, 10).code == 255


def test_numbers_of_hosts_are_read_without_a_traceback() -> None:
    for text in (NINES, "²", "٣", "-", "", "1" * 25):
        assert parse_stats(("/x",), Result(0, f"{text} {text} 700 a b {text} dir")) == {}
        assert Listing.parse(Result(0, f"file {text} {text} /x")).hits_of_kind("file") == []
        assert list(key_listing.listed_objects([f"pods {text} {text} x"])) == []
        assert running_keys.parse_live_keys(Result(0, f"plain\npage {text} {text} end\npods {text} {text} x")) is None
        with raises_golden(OSError, mask=r"(?s)(?<=: ).*"):
            on_node._parse_stat(f"{text} {text} {text} {text} {text} {text} x\nabc")


def test_a_plan_with_numbers_of_5000_digits_is_refused(tmp_path: Path) -> None:
    good = (Path(__file__).parents[4] / "plans/ha.yaml").read_text()
    file = tmp_path / "p.yaml"

    def list_errors(text: str) -> list[Any]:
        file.write_text(text)
        problems = run_within_limits(partial(planfile.validate, file))
        return [problem for problem in problems if not problem.warning]

    assert list_errors(good) == []
    changes = {
        "a timeout": ("stop: 120s", f"stop: {NINES}s"),
        "the bump": ("markCompacted: true", f"bumpRevision: {NINES}"),
        "the owner": ("owner: keep", f"owner: '{NINES}:{NINES}'"),
        "a port": (":2380", f":{NINES}"),
    }
    for name, (old, new) in changes.items():
        assert list_errors(good.replace(old, new)), name


# Findings and probes.


def test_a_finding_is_cut_to_a_screenful_however_long_the_answer() -> None:
    made = run_within_limits(
        lambda: Finding("Reachable", "m1", Severity.BLOCKS, "it says " + "x y" * 1_400_000, "do " * 10**6)
    )
    assert len(made.saw) < 5000
    assert len(made.do) < 5000
    assert made.saw.startswith("it says ")


def test_a_probe_that_cannot_be_judged_is_unknown() -> None:
    def fail_to_judge(_: Result) -> str:
        raise ValueError(NINES)

    answer = judge_answer(Question("it is there", Command(("x",)), fail_to_judge), Result(0, "x"))
    assert answer.verdict is ProbeVerdict.UNKNOWN
    assert len(answer.reason_text) < 1000


ODD = [NINES, DEEP, "\x1b]52;c;aGk=\x07" * 1000, "x" * 4_000_000, "² ٣ -1 nan inf 1e999\n" * 50, "\n" * 1000, BOMB, ""]


def assert_no_check_fails_itself(checks, nodes, reply):
    """Make one pass over hosts that answer each question with ``reply``."""
    hosts = SimpleNamespace(ask=lambda asks: {host: tuple(map(reply, asked)) for host, asked in asks.items()})
    made, inputs = plan(3), RunInputs("x")
    survey = Survey(hosts, [Target(made, inputs, node) for node in made.nodes[:nodes]], Facts(), str)
    survey.ask(checks)
    for check in checks:
        unknowns = survey.unknown_answers(check)
        assert not select_unknown(unknowns, Lack.FAILED_CHECK)
        assert not [unknown.why for unknown in unknowns if "a bug in runbook" in unknown.why]
        answers = survey.answers(check)
        answers[""] = ()
        answers.look_result = SnapshotSizes(1000) if check.id() in ("DiskSpace", "Quota", "WayBack") else None
        assert all(len(finding.saw) < 5000 for finding in check.judge(made, inputs, answers))


def has_local_work(check: Check) -> bool:
    return is_slow(check) or bool(check.local_commands(plan(3), RunInputs("x")))


@pytest.mark.sampled
@pytest.mark.parametrize(
    "check", [check for check in all_checks("preflight") if not has_local_work(check)], ids=lambda c: c.id()
)
def test_no_check_fails_itself_by_what_hosts_say(check: Any) -> None:
    """Whatever hosts answer is a finding with the check's own words, or none; no internal error, and quickly."""
    for text in ODD:
        run_within_limits(
            lambda text=text: assert_no_check_fails_itself([check], 3, lambda _: Result(0, text, text[:100])),
            seconds=4.0,
        )


def build_etcd_manifest(*words: str) -> str:
    """Return kubeadm's manifest with more arguments."""
    before, after = sample("kubeadm-1.30-etcd-m1.yaml").split("\n    image: ", 1)
    arguments = "".join(f"\n    - {word}" for word in words)
    return f"{before}{arguments}\n    image: {after}"


URLS = (
    f"https://x:{NINES}",
    "https://x:99999",
    "https://[::1",
    "https://[x]:1",
    "https://x:y",
    "//",
    "https://\u2100:1",
)
DIRECTORIES: dict[str, dict[str, str | None]] = {
    "odd URLs": {
        "etcd.yaml": build_etcd_manifest(
            *(
                f"'--{flag}={','.join(URLS)}'"
                for flag in ("listen-client-urls", "listen-peer-urls", "advertise-client-urls")
            ),
            f"'--initial-cluster={','.join(f'm={url}' for url in URLS)}'",
        )
    },
    "many members": {
        "etcd.yaml": build_etcd_manifest(
            f"--initial-cluster={','.join(f'm{i}=https://m{i}.internal:2380' for i in range(14_000))}"
        )
    },
    "many files": {f"etcd{i}": "etcd" for i in range(10_000)},
    "large files": {f"{i}.yaml": f"a: [{'x, ' * 19_000}]\nb: {'y' * 400_000}\nc: *z\n" for i in range(6)},
}


@pytest.mark.sampled
@pytest.mark.parametrize("name", DIRECTORIES)
def test_hostile_manifests_cost_little_and_no_check_fails_itself(name: str) -> None:
    """All checks of one host together: what one has read, the others do not read again."""
    text = manifests_output(DIRECTORIES[name])
    alone = (
        c
        for c in all_checks("preflight")
        if type(c).local_commands is Check.local_commands and not isinstance(c, LookingCheck)
    )
    concerned = [check for check in alone if isinstance(check, Surveyed)]
    assert len(concerned) > 5

    def reply(command):
        return Result(0, text) if manifest_files.READ_SCRIPT in command.unmasked_argv() else Result(1, "", "refused")

    run_within_limits(lambda: assert_no_check_fails_itself(concerned, 1, reply), seconds=5)


def test_no_server_url_in_a_kubeconfig_crashes_the_check() -> None:
    check = next(c for c in all_checks("preflight") if c.id() == "ApiAddress")
    for url in URLS:
        found = list(
            check.judge(
                plan(3), RunInputs("x"), survey_answers(plan(3), {"m1": (Result(0, url), Result(1))}, API_URLS, CONFIG)
            )
        )
        assert len(found) == 1


@settings(max_examples=examples(100), deadline=None)
@given(st.text(max_size=200))
def test_any_text_of_a_host_is_read_or_refused(text: str) -> None:
    for reader in READERS.values():
        try:
            reader(text)
        except ParseError, NoSidecar:
            continue
    with contextlib.suppress(ParseError):
        pod_manifest.parse_manifest(text)


@pytest.mark.parametrize(
    "name",
    [
        pytest.param("x" * 256, id="a long name"),
        pytest.param("ä" * 130, id="a name that is long in bytes"),
        pytest.param("a/" + "x" * 300 + ".db", id="a long name in a folder"),
        pytest.param("/".join(["x" * 250] * 5), id="a long path"),
    ],
)
def test_a_snapshot_with_an_impossible_file_name_is_refused(name: str, tmp_path: Path) -> None:
    text = (Path(__file__).parents[4] / "plans/ha.yaml").read_text()
    file = tmp_path / "p.yaml"
    file.write_text(re.sub(r"(\n    from: )[^\n]*", rf"\1{name}", text))
    assert name in file.read_text()
    (problem,) = [p for p in planfile.validate(file) if not p.warning]
    assert "snapshot.from" in str(problem)


def test_a_path_that_the_system_does_not_take_is_not_there() -> None:
    from runbook.operate.planning.run_inputs import _file_exists

    assert not _file_exists(Path("/" + "x" * 300))
    assert not _file_exists(Path("/" + "x/" * 4000))


ESCAPES = "\x1b]52;c;aGk=\x07 \x9b31m \u202e \x00"


def test_nothing_that_is_shown_steers_a_terminal(capsys: pytest.CaptureFixture[str]) -> None:
    """Adopt's words of success held what hosts said as it was: an OSC 52 writes into the clipboard."""
    from runbook.cli import result

    result.show({"differs": [ESCAPES]}, f"differs: {ESCAPES}\nnext", "text")
    text = capsys.readouterr().out
    assert all(c.isprintable() or c == "\n" for c in text)
    assert "\nnext" in text
    result.show({"differs": [ESCAPES, "\U000e0001"]}, "", "json")
    out = capsys.readouterr().out
    assert all(c.isprintable() or c == "\n" for c in out)
    assert json.loads(out) == {"differs": [ESCAPES, "\U000e0001"]}
