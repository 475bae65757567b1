"""Run all cases in ``cases/``: one thing is wrong, and its check alone reports it. See the recipes."""

import re
from collections import Counter, defaultdict
from pathlib import Path

import pytest

from runbook.base.shell import Script
from runbook.plan.finding import Finding, Rank, Severity
from runbook.plan.finding import reference_of_check as of_check
from runbook.plan.step import Command, Target
from tests.support.check_cases import hosts_of, mask_times, read_case
from tests.support.check_lists import all_checks
from tests.support.golden import golden
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, findings, healthy_answer, not_ok

CASES_DIR = Path(__file__).parent / "cases"
CASES = sorted(CASES_DIR.glob("*/*.yaml"))
CHECKS = {check.reference(): check for group in ("preflight", "verify") for check in all_checks(group)}
VARIES = re.compile(r"\b[0-9a-f]{12}…|(?<=bumpRevision: )\d{16}|while parsing .*column \d+")
"""Fingerprints of keys that the tests generate, a bump that comes from the time, and PyYAML's words."""
SCALE = [Severity.OK, Severity.WARNS, Severity.BLOCKS, Severity.LOCKED_BY_OTHER_RUN]
ELSEWHERE = {
    "local-scripts",
    "source-old",
    "snapshot-content",
    "snapshot-users",
    "snapshot-ca",
    "admission-webhooks",
    "restored-controllers",
    "sudo-records",
    "encryption",
    "api-servers-listed",
    "units",
    "etcd-unit",
    "named-certificates",
    "still-reachable",
    "endpoint-answers",
    "own-checks",
    "held-back",
    "webhooks",
    "snapshot-choice",
    "backups-cluster",
    "cluster-in-use",
    "newer-disk",
    "protection",
    "edits-written",
    "followed-log-end",
    "new-addresses",
    "signing",
    "moved",
    "tool-architecture",
}
"""Checks that need files or commands of this machine, or another plan: other tests have their cases."""


@pytest.mark.slow
@pytest.mark.parametrize("path", CASES, ids=lambda path: f"{path.parent.name}/{path.stem}")
def test_each_case_is_reported_by_its_check_with_the_recorded_wording(path: Path) -> None:
    hosts: dict[str, list[str]] = defaultdict(list)
    for finding in require_expected_findings(path):
        saw, do = (VARIES.sub("…", text) for text in (finding.saw, finding.do))
        hosts[mask_times(f"{finding.severity}: {saw}\n  do: {do}")].append(finding.host or "plan")
    golden(*(f"{', '.join(names)} {text}" for text, names in hosts.items()))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "rank"),
    [
        pytest.param("api-server-manifest/etcd-of-another-host", Rank.MINOR, id="the etcd of another host is minor"),
        pytest.param("api-server-manifest/other-prefix", Rank.DATA, id="another prefix concerns the data"),
        pytest.param("snapshots-cluster/other-ca", Rank.OTHER_CLUSTER, id="another CA means another cluster"),
    ],
)
def test_the_rank_of_a_warning_depends_on_the_fault(name: str, rank: Rank) -> None:
    (path,) = [path for path in CASES if f"{path.parent.name}/{path.stem}" == name]
    assert [finding.rank for finding in require_expected_findings(path)] == [rank]


def require_expected_findings(path: Path) -> list[Finding]:
    """Compare the findings with the case, and return those of its check."""
    reference = path.parent.name
    assert reference in CHECKS, f"{path}: no check has the reference {reference}"
    case, plan = read_case(path)
    group = "verify" if CHECKS[reference] in all_checks("verify") else "preflight"
    everything = findings(case.change, plan=plan, group=group)
    unknown = [f"{name} (on {host})" for host, name in sorted(case.unused)]
    assert not unknown, f"{path}: no check sends {', '.join(unknown)}; the checks send {', '.join(sorted(case.sent))}"
    mine = [
        finding
        for finding in everything
        if of_check(finding.check) == reference and finding.severity is not Severity.OK
    ]
    leads_back = [
        finding for finding in mine if finding.severity is Severity.BLOCKS and "type `runbook triage" in finding.do
    ]
    assert group == "verify" or all(finding.for_triage for finding in leads_back), (
        "triage would print this: use TriageAdvice"
    )
    expected = Counter((host, expected["severity"]) for expected in case.finds for host in hosts_of(expected))
    assert Counter((finding.host, str(finding.severity)) for finding in mine) == expected, f"{path}: {mine}"
    for finding in mine:
        assert case.expected(finding), f"{path}: {finding}"
        assert finding.do, f"{path}: the finding does not say what to do"
    others = not_ok(everything)
    assert {of_check(finding.check) for finding in others} <= {reference, *case.also}, f"{path}: {others}"
    return mine


def test_every_check_has_a_case_of_its_worst_severity() -> None:
    """A check is never worse than its class says, and its title in the documents is right about that."""
    seen: dict[str, set[Severity]] = defaultdict(set)
    for path in CASES:
        seen[path.parent.name] |= {Severity(expected["severity"]) for expected in read_case(path)[0].finds}
    assert set(CHECKS) == set(seen) | ELSEWHERE
    for reference, severities in seen.items():
        assert max(severities, key=SCALE.index) is CHECKS[reference].severity, reference


def test_the_example_in_the_recipe(tmp_path: Path) -> None:
    text = (Path(__file__).parents[4] / "docs/dev/recipes.md").read_text()
    path = tmp_path / "kubelet-active" / "example.yaml"
    path.parent.mkdir()
    path.write_text(text.partition("# Add a check")[2].partition("```yaml\n")[2].partition("```")[0])
    require_expected_findings(path)


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", ["tools/tool-missing", "disk-space/too-small", "kubelet-active/inactive", "locks/locked"]
)
def test_all_hosts_are_reported_at_once(name: str) -> None:
    case, plan = read_case(CASES_DIR / f"{name}.yaml")
    case.hosts = {node.name: case.hosts["m2"] for node in plan.nodes}
    reported_findings = not_ok(findings(case.change, plan=plan))
    reference = name.partition("/")[0]
    hosts = [finding.host for finding in reported_findings if of_check(finding.check) == reference]
    assert hosts == ["m1", "m2", "m3"]


def test_a_command_that_no_check_sends_is_named(tmp_path: Path) -> None:
    path = tmp_path / "kubelet-active" / "typo.yaml"
    path.parent.mkdir()
    path.write_text("hosts: {m2: {answers: {unam -m: {out: inactive, code: 3}}}}\n")
    with pytest.raises(AssertionError, match=r"no check sends unam -m \(on m2\).*uname -m"):
        require_expected_findings(path)


@pytest.mark.parametrize(
    "words",
    [pytest.param(("lsmod", "-x"), id="a program"), pytest.param(("sh", "-c", Script("TOY", "lsmod")), id="a script")],
)
def test_a_question_without_a_healthy_answer_says_where_to_add_it(words: tuple[str, ...]) -> None:
    with pytest.raises(AssertionError, match=r"(lsmod -x|TOY); .*healthy_cluster\.py"):
        healthy_answer(Target(PLAN, RUN_INPUTS, PLAN.nodes[0]), Command(words, changes=False))
