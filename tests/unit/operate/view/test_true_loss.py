"""One loss, against the best copy known, in the prompt, the result, the page and the report."""

import json
import os
import re
import time
from base64 import b64encode
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from runbook.base.layout import Screen
from runbook.control_plane.checks.surveyed import SurveyAnswers
from runbook.operate.consent.plan_stakes import stakes_of_plan
from runbook.operate.replay import replay
from runbook.operate.view.report import aftercare, data_loss, document, html, loss_text, markdown
from runbook.operate.view.report.confirmed import find_confirmed_summary
from runbook.operate.view.report.data_loss import find_run_loss
from runbook.operate.view.report.loss_text import describe_loss
from runbook.operate.view.status_page.content import build_content
from runbook.plan.plan import NewerCopy, Snapshot
from runbook.plan.stakes import Loss, Stakes
from runbook.plan.step import Result
from runbook.restore.checks.preflight.data_loss import WhatIsLost
from runbook.restore.checks.preflight.running_keys import KEY_LISTING, KeyListing
from runbook.restore.checks.preflight.snapshot_content import read_snapshot_content
from runbook.snapshots.comparison.changes import Changes, compare
from runbook.snapshots.comparison.stamps import NODES, Stamp
from runbook.snapshots.comparison.summary import describe_by_kind, summarize
from tests.support.golden import golden
from tests.support.healthy_cluster import PLAN, RUN_INPUTS
from tests.support.journal_lines import HEADER, line, step
from tests.support.journalled_findings import finding_line
from tests.support.questions import render_question, summarize_restore
from tests.support.snapshot_file import keyspace, snapshot

TAKEN = datetime(2026, 4, 9, 14, tzinfo=UTC)
NAMESPACE, CONFIG = b"/registry/namespaces/kube-system", b"/registry/configmaps/kube-system/kubeadm-config"
CLOSED = (Result(0, "closed\n"),)
UNCHANGED = {"created": 0, "changed": 0, "deleted": 0, "why": ""}


def format_key(kind, name, *, written_at):
    return f"{kind} {written_at} {written_at} {name}"


EMPTY = [format_key("namespaces", "kube-system", written_at=2)]
SET_UP = [
    *EMPTY,
    format_key("configmaps", "kube-system/kubeadm-config", written_at=3),
    format_key("clusterroles", "cluster-admin", written_at=4),
]
LATE = [*SET_UP, *(format_key("configmaps", f"default/late-{at}", written_at=at) for at in range(10, 30))]


def encode_namespace(uid):
    return json.dumps({"metadata": {"uid": uid, "creationTimestamp": "2026-01-01T00:00:00Z"}}).encode()


def write_plan(directory, renewed=TAKEN, dated=None):
    lease = json.dumps({"spec": {"renewTime": f"{renewed:%Y-%m-%dT%H:%M:%S}.000000Z"}}).encode()
    history = [
        (2, NAMESPACE, encode_namespace("ours")),
        (3, CONFIG, b"v"),
        (4, b"/registry/clusterroles/cluster-admin", b"v"),
    ]
    (path := directory / "s.db").touch(0o600)
    path.write_bytes(snapshot(keyspace([*history, (5, b"/registry/leases/kube-node-lease/m1", lease)])))
    os.utime(path, (0, dated or time.time()))
    return replace(PLAN, snapshot=Snapshot(str(path), path))


@pytest.fixture(scope="module")
def plan(tmp_path_factory):
    return write_plan(tmp_path_factory.mktemp("snapshot"))


def format_key_listing(rows, *, revision, has_leader):
    notes = [] if has_leader else ["leaderless"]
    return "\n".join(["plain", *notes, *rows, f"page {revision} 1 end 1 x"])


def build_answers(rows, *, revision, uid="ours", has_leader=True):
    """Return a member's answers about its keys and its cluster. Without a ``uid``, the second question fails."""
    values = {NAMESPACE: encode_namespace(uid)} | ({} if rows is EMPTY else {CONFIG: b""})
    pairs = [{"key": b64encode(key).decode(), "value": b64encode(value).decode()} for key, value in values.items()]
    keys = Result(0, format_key_listing(rows, revision=revision, has_leader=has_leader))
    return keys, Result(0, json.dumps({"header": {}, "kvs": pairs})) if uid else Result(1)


def run_check(plan, m1=CLOSED, m2=CLOSED):
    listings = {
        node: KeyListing(keys, identity) for node, (keys, *identity) in zip(plan.nodes, (m1, m2, CLOSED), strict=True)
    }
    return list(
        WhatIsLost().judge(
            plan, RUN_INPUTS, SurveyAnswers({}, {KEY_LISTING.field: listings}, read_snapshot_content(plan, RUN_INPUTS))
        )
    )


def replay_restore(found, final, state="complete"):
    steps = [step(1, name, to) for name in ("SwapData", "StartApiServers") for to in ("ACTING", "DONE")]
    end = [*([line("loss", 2, **final)] if final else []), line("state", 3, to=state, **{"from": "outage"})]
    return replay([line("run", 0, **HEADER), *map(finding_line, found), *steps, *end])


def require_same_loss_everywhere(history):
    """Return the headline and the sentence, which must be the same on every screen."""
    report, page = document.gather_contents(history.lines, history), build_content(history, None).parts
    headline, sentence = loss_text.loss_headline(report["lost"]), loss_text.describe_loss(report["lost"])
    assert page["lost"] == headline
    assert page["lost-since"] == sentence
    assert f"<strong>{headline}</strong>" in html.render_page(report)
    if history.status == "complete":
        assert "".join(sentence.split()) in "".join("".join(aftercare.format_loss(history, None)).split())
    return f"{headline}\n{sentence}"


@pytest.mark.parametrize(
    "first",
    [
        pytest.param(build_answers(SET_UP, revision=9, has_leader=False), id="cut off"),
        pytest.param(build_answers(EMPTY, revision=900, uid="new"), id="empty"),
        pytest.param(build_answers(SET_UP, revision=900, uid="other"), id="foreign"),
    ],
)
def test_the_newest_member_of_the_real_cluster_counts(plan, first):
    data = run_check(plan, first, build_answers(LATE, revision=40))[0].data
    assert data["created"] == 20
    assert data["deleted"] == 0
    assert data["compared_with"] == "m2"
    assert data["at_least"] is False


def test_a_member_without_a_leader_gives_only_a_lower_bound(plan):
    assert run_check(plan, build_answers(SET_UP, revision=9, has_leader=False))[0].data["at_least"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rows", "uid"),
    [
        pytest.param(EMPTY, "new", id="an empty cluster with a new UID"),
        pytest.param(EMPTY, "", id="an empty cluster without a UID"),
        pytest.param(LATE, "other", id="another cluster that is in use"),
    ],
)
def test_nothing_is_counted_against_an_empty_or_foreign_cluster(plan, rows, uid):
    (figures,) = run_check(plan, build_answers(rows, revision=900, uid=uid))
    assert "created" not in figures.data
    assert figures.data["foreign"] == ["m1"]
    beside = {"hosts": ["m1"], "writes": 899, "count": len(rows), "set_up": rows is LATE}
    history = replay_restore([figures], {"why": "no host had the old cluster's data any more", "beside": [beside]})
    assert "cluster-admin" not in str(aftercare.list_manual_tasks(history, None))
    golden(require_same_loss_everywhere(history))


def test_the_content_dates_the_snapshot(tmp_path):
    assert run_check(write_plan(tmp_path, dated=TAKEN.timestamp() - 8 * 3600))[0].data["taken"] == TAKEN.isoformat()


def test_a_lease_from_the_future_does_not_date_the_snapshot(tmp_path):
    found = run_check(write_plan(tmp_path, TAKEN.replace(year=2099), TAKEN.timestamp()))
    assert found[0].data["taken"] == TAKEN.isoformat()
    assert found[0].data["dated"] is True
    golden(require_same_loss_everywhere(replay_restore(found, None)))


def test_the_first_count_is_an_estimate_everywhere(plan):
    found = run_check(plan, build_answers(LATE, revision=40))
    golden(require_same_loss_everywhere(replay_restore(found, None, "verifying")))


def test_if_only_nodes_have_changed_no_heading_stands_above_a_lone_command(plan):
    summary = summarize(compare(served={NODES + b"m1": Stamp(2, 2)}, replaced={NODES + b"m1": Stamp(9, 2)}))
    figures, *_ = run_check(plan, build_answers(SET_UP, revision=9))
    found = [replace(figures, data={**figures.data, **summary, "at_least": False, "why": ""})]
    assert summarize_restore(plan, RUN_INPUTS, found, Screen(80, 24)).objects == []


def test_changes_to_existing_nodes_are_counted_only_for_programs():
    beating, joined, left, replaced = (NODES + name for name in (b"m1", b"w1", b"w2", b"w3"))
    prices = b"/registry/configmaps/shop/prices"
    before = dict.fromkeys((beating, left, replaced, prices), Stamp(2, 2))
    after = {beating: Stamp(9, 2), prices: Stamp(9, 2), joined: Stamp(8, 8), replaced: Stamp(7, 7)}
    summary = summarize(compare(served=before, replaced=after))
    assert describe_by_kind(summary) == "2 created (2 nodes); 1 changed (1 configmap); 2 deleted (2 nodes)"
    loss = Loss.from_figures(summary)
    assert loss == Loss(created=2, changed=1, deleted=2, changed_nodes=1)
    stored = Stakes(loss=loss).to_stored()
    assert summary["changed"] == 2
    assert stored["loss"]["changed"] == 2
    assert Stakes.from_stored(stored).loss == loss


def test_a_result_with_only_heartbeats_says_that_they_are_not_counted(plan):
    history = replay_restore(run_check(plan, CLOSED), {**UNCHANGED, "changed": 3, "changed_nodes": 3})
    lost = find_run_loss(history)
    assert re.fullmatch("nothing: .*; changes to existing Nodes, .* are not counted", describe_loss(lost))
    assert lost.document()["changed"] == 3


def test_what_the_control_plane_keeps_itself_is_no_loss():
    own = [b"services/endpoints/default/kubernetes", b"endpointslices/default/kubernetes", b"pods/kube-system/etcd-m1"]
    users = [b"/registry/pods/kube-system/etcd-backup", b"/registry/services/endpoints/default/kubernetes-dashboard"]
    keys, node = [*(b"/registry/" + key for key in own), *users], {b"/registry/minions/m1": Stamp(2)}
    before, after = (node | dict.fromkeys(keys, Stamp(at)) for at in (3, 9))
    assert compare(served=before, replaced=after) == Changes(created=[], changed=users, deleted=[], unfinished_jobs=[])
    assert compare(served=before, replaced=node).deleted == users
    assert compare(served=node, replaced=after).created == users


@pytest.mark.slow
@pytest.mark.parametrize("member", [CLOSED, build_answers(SET_UP, revision=9)], ids=["dead", "unchanged"])
@pytest.mark.parametrize("final", [UNCHANGED, {"why": "no data"}], ids=["counted", "uncounted"])
def test_a_newer_copy_is_named_on_every_screen(plan, member, final):
    place = "host://m2/<b>$(id).db"
    plan = replace(plan, newer_copies=(NewerCopy(place, 77, "2026-04-09T15:00:00Z"), NewerCopy(plan.snapshot.source)))
    found = run_check(plan, member)
    assert place in "".join(render_question(plan, RUN_INPUTS, found, screen=Screen(80, 24)).splitlines()[-12:])
    history = replay_restore(found, final)
    report = document.gather_contents(history.lines, history)
    assert [one["source"] for one in report["lost"].document()["newer_copies"]] == [place]
    said = require_same_loss_everywhere(history)
    assert place in said
    assert "nothing" not in said.lower()
    assert place not in html.render_page(report)
    golden(said)


def replay_waiting_run(found, *later, **header):
    return replay([line("run", 0, **HEADER | header), *map(finding_line, found), step(1, "Lock", "ACTING"), *later])


def render_every_format(history):
    report = document.gather_contents(history.lines, history)
    page = build_content(history, None).parts
    return [markdown.render_report(report), html.render_page(report), f"{page['lost']} {page['lost-since']}"]


@pytest.mark.parametrize(
    "member",
    [
        pytest.param(CLOSED, id="dead"),
        pytest.param(build_answers(SET_UP, revision=9), id="unchanged"),
        pytest.param(build_answers(LATE, revision=40), id="later"),
    ],
)
def test_before_the_outage_the_report_repeats_the_prompt(plan, member):
    found = run_check(plan, member)
    history = replay_waiting_run(found)
    prompt = summarize_restore(plan, RUN_INPUTS, found, Screen(80, 24)).summary
    confirmed = find_confirmed_summary(history).rows
    assert [row.label for row in confirmed] == [row.label for row in prompt]
    assert [row.text for row in confirmed[3:]] == [row.text for row in prompt[3:]]
    as_markdown, as_html, on_page = render_every_format(history)
    assert confirmed[3].text in as_markdown
    assert confirmed[3].text in as_html
    assert not re.search("nothing|old data is complete", as_markdown + on_page, re.IGNORECASE)


def test_the_confirmed_summary_is_not_that_of_a_later_look_until_somebody_accepts_it(plan):
    first = run_check(plan, build_answers(LATE[:-15], revision=40))
    later = run_check(plan, build_answers(LATE, revision=40))
    accepted, seen = (stakes_of_plan(plan, RUN_INPUTS, found).to_stored() for found in (first, later))

    def describe_confirmed_loss(accepted_later):
        look = [*map(finding_line, later), line("stakes", 2, stakes=seen, accepted=accepted_later)]
        return find_confirmed_summary(replay_waiting_run(first, *look, stakes=accepted)).rows[3].text

    assert describe_confirmed_loss(accepted).startswith("5 objects")
    assert describe_confirmed_loss(seen).startswith("20 objects")


def test_zeros_that_an_older_release_journalled_for_a_copy_are_no_count(plan):
    (figures,) = run_check(plan, build_answers(SET_UP, revision=9))
    del figures.data["compared_with"]
    history = replay_waiting_run([figures], snapshot="member://m1?dir=/etc/kubernetes/tmp/etcd/member")
    assert not re.search("nothing|no object so far", " ".join(render_every_format(history)[::2]), re.IGNORECASE)
    assert data_loss.find_run_loss(history).document()["created"] is None


def test_an_incomplete_comparison_that_found_no_change_says_unknown(plan):
    said = require_same_loss_everywhere(replay_restore(run_check(plan), UNCHANGED | {"why": "writes that only m2 had"}))
    assert said.startswith("Unknown\nunknown")
    assert not re.search("nothing|no object", said)
