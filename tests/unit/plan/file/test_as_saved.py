"""Plans as editors, shells and wikis save them, and with times and names as people type them."""

import re
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from runbook.plan.file.load import Problem, load, load_drill, read, validate
from runbook.plan.file.pinned import pinned_differences
from runbook.plan.file.problems import PlanErrors
from runbook.plan.plan_digest import plan_digest
from runbook.plan.times import parse_time
from runbook.triage.bug_report.subject import Subject, read_local_files
from tests.support.golden import golden
from tests.support.valid_plan_text import GOOD
from tests.support.zones import BERLIN, time_zone

FILE = Path("p.yaml")
PLANS = sorted((Path(__file__).parents[4] / "plans").glob("*.yaml"))
DRILL = "apiVersion: runbook/v1\nkind: EtcdDrill\nmetadata: {name: a}\nspec:\n  store: {url: 's3://bucket'}\n"


@pytest.fixture(autouse=True)
def _own_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def problems(text: str) -> tuple[Problem, ...]:
    FILE.write_text(text)
    return validate(FILE)


def sourced(url: str) -> str:
    return GOOD.replace("file:///srv/etcd.db", url)


@pytest.mark.parametrize("mark", ["", "\ufeff"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
def test_any_encoding_is_read(encoding: str, mark: str) -> None:
    text = f"{GOOD}# grün\n".replace("\n", "\r\n")
    plan, _ = read((mark + text).encode(encoding), FILE)
    assert plan == read(GOOD.encode(), FILE)[0]
    assert [piece.text for piece in read_local_files(Subject(plan.name, plan))] == [
        text
    ]  # as text, so that it is redacted


@pytest.mark.parametrize("form", ["{}---", "{}---\n", "---\n{}---\n# end\n---\n\n", "# a\n---\n---\n{}...\n"])
def test_empty_documents_do_not_count(form: str) -> None:
    assert read(form.format(GOOD).encode(), FILE)[0] == read(GOOD.encode(), FILE)[0]
    assert len(problems(f"{form.format(GOOD)}\n---\n{GOOD}")) == 1


@pytest.mark.parametrize(
    ("old", "new", "line", "column"),
    [
        ("  ", "\t", 4, 1),
        ("  nodes:", "\t\n  nodes:", 8, 1),
        ("      host: cp2", "    \thost: cp2", 13, 5),
        ("      host: cp2", "      \thost: cp2", 13, 7),
        ("  ", "\xa0\xa0", 4, 1),
        ("  ", " \xa0", 4, 2),
        ("host: cp2", "host:\xa0cp2", 13, 12),
        ("host: cp2", "host: cp2\u202f", 13, 16),
        ("- name: m2", "-\u3000name: m2", 12, 6),
        ("kind:", "\u200bkind:", 2, 1),
        ("name: prod", "name: prod\xa0# the name", 4, 13),
    ],
)
def test_a_blank_that_is_no_space_is_one_error(old: str, new: str, line: int, column: int) -> None:
    (problem,) = problems(GOOD.replace(old, new))
    assert (problem.line, problem.column) == (line, column)
    golden(problem)


@pytest.mark.parametrize("form", ["```yaml\n{}```\n", "{}```"])
def test_a_fence_from_a_wiki_is_named(form: str) -> None:
    (problem,) = problems(form.format(GOOD))
    assert "Markdown" in problem.message
    assert form.format(GOOD).splitlines()[problem.line - 1].startswith("```")


def test_such_blanks_are_allowed_in_comments_and_hide_no_other_error() -> None:
    check = "  verify:\n    checks:\n      - name: a\n        run: |\n          if true; then\n          \ttrue; fi\n"
    commented = f"# a\xa0b\tc\n{GOOD}{check}"
    assert problems(commented) == ()
    wrong = commented.replace("host: cp3", "host: -x")
    assert [one.path for one in problems(wrong)] == ["spec.nodes[2].host"]
    assert [one.path for one in problems(wrong.replace("name: m1", "name:\xa0m1"))] == ["", "spec.nodes[2].host"]


@pytest.mark.parametrize("plan", PLANS, ids=lambda path: path.name)
def test_a_wrong_kind_is_one_error_that_names_the_right_one(plan: Path) -> None:
    text = plan.read_text()
    (kind,) = re.findall(r"^kind: (\w+)", text, re.M)
    for wrong in (kind.upper(), kind[:-1], "Pod", "EtcdBackup" if kind == "EtcdRestore" else "EtcdRestore"):
        (problem,) = problems(text.replace(f"\nkind: {kind}", f"\nkind: {wrong}"))
        assert (problem.path, kind in problem.message) == ("kind", True)
    assert [one.path for one in problems(re.sub(r"\nkind: .*", "", text)) if not one.warning] == ["kind"]


@pytest.mark.parametrize("source", ["s3://bucket?at=", "member://freshest?until=", "s3://bucket?latest&until="])
def test_a_relative_time_is_refused_with_the_time_to_write(source: str) -> None:
    before = datetime.now(UTC).replace(microsecond=0)
    (problem,) = problems(sourced(f"{source}10m ago"))
    (offered,) = re.findall(r"write (\S+Z)", problem.message)
    assert before <= parse_time(offered) + timedelta(minutes=10) <= datetime.now(UTC)
    assert problems(sourced(source + offered)) == ()


def test_a_run_keeps_its_time_on_a_machine_in_another_zone() -> None:
    FILE.write_text(sourced("member://freshest?until=2026-04-09 14:05"))
    with time_zone("UTC0"):
        approved = load(FILE)
    with time_zone(BERLIN):
        with pytest.raises(PlanErrors, match=r"2026-04-09T14:05:00Z.*2026-04-09T14:05:00\+02:00"):
            load(FILE)
        resumed = load(FILE, base=Path.cwd())
        completed, _ = read(sourced("member://freshest?until=2026-04-09 16:05 +0200").encode(), FILE)
    assert approved.snapshot.source == "member://freshest?until=2026-04-09T14:05:00Z"
    assert (plan_digest(resumed), pinned_differences(approved, completed)) == (plan_digest(approved), [])


def test_a_time_in_the_future_is_a_warning() -> None:
    assert [(one.path, one.warning) for one in problems(sourced("s3://bucket?at=2999-01-01T00:00Z"))] == [
        ("spec.snapshot.from", True)
    ]


def test_an_object_without_its_namespace_is_an_error_until_a_run_has_started() -> None:
    url = "member://freshest?until=before-delete:"
    (problem,) = problems(sourced(f"{url}deploy/web"))
    assert not problem.warning
    assert load(FILE, base=Path.cwd()).snapshot.source == f"{url}deploy/web"
    assert problems(sourced(f"{url}deploy/web -n shop")) == problems(sourced(f"{url}roles.iam.aws.io/a")) == ()
    assert [one.warning for one in problems(sourced(f"{url}node/storage/n1"))] == [True]
    assert [one.warning for one in problems(sourced(f"{url}deployments"))] == [False]
    golden(problem)


def test_a_drill_counts_from_its_start_and_takes_days() -> None:
    more = "  snapshot: {choose: follow, until: 10m ago}\n  targets: {rpo: 1d}\n  schedule: {overdue: 7d}\n"
    assert problems(DRILL + more) == ()
    before = datetime.now(UTC).replace(microsecond=0)
    drill, _ = load_drill(FILE)
    assert before <= parse_time(drill.until) + timedelta(minutes=10) <= datetime.now(UTC)
    assert (drill.rpo, drill.schedule.overdue) == (86400, 7 * 86400)


def test_the_objects_to_verify_may_be_named_as_in_kubectl() -> None:
    secrets = "[secret/db, secret/a/b, secrets/c -n a, d -n a]"
    rbac = "[ClusterRole/a:b, clusterrole.rbac.authorization.k8s.io/c, roles/d -n a, rolebindings/a/e]"
    verify = f"  verify:\n    secrets: {secrets}\n    rbac: {rbac}\n"
    FILE.write_text(f"{DRILL}  level: api\n{verify}")
    restore, drill = read((GOOD + verify).encode(), FILE)[0].verify, load_drill(FILE)[0]
    for found, first in ((restore, "clusterrole/a:b"), (drill, "ClusterRole/a:b")):  # as the releases spell them
        assert found.secrets == ("secret/db", "a/b", "a/c", "a/d")
        assert found.rbac == (first, "clusterrole/c", "role/a/d", "rolebinding/a/e")
