"""Triage with the plans and commands that a live one has."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.triage import run
from runbook.triage.examine import TriageOptions
from runbook.triage.plan_writing import init
from tests.support.driver.discovery import ALL, DiscoveryDriver

BACKUP = SnapshotCandidate("s3://example-etcd-backups/prod-eu1/etcd-20260409-140000.db", revision=700)
PLANS = Path("incidents/2026-04-09/prod-eu1/plans")
LOGIN = {
    "identity_file": Path("/home/responder/.ssh/prod_ed25519"),
    "known_hosts_file": Path("/etc/ssh/prod_known_hosts"),
}


@pytest.fixture
def live(tmp_path, monkeypatch):
    """Return a triage that finds the given facts, and really writes its plans."""
    responder, calls, plan_from = DiscoveryDriver(tmp_path, monkeypatch), [], init.make_plan_from
    monkeypatch.setattr(init, "make_plan_from", lambda *given: calls.append(given) or plan_from(*given))
    responder.init(*ALL)
    (asked, seen, source), draft = calls[0], plan_from(*calls[0]).draft
    asked = replace(asked, verb="triage", out=None, ssh=replace(asked.ssh, **LOGIN))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("RUNBOOK_STATE_DIR", "state")
    PLANS.mkdir(parents=True)
    monkeypatch.setattr(run.HostFinder, "ask_hosts", lambda _, request: (request, seen, source))
    monkeypatch.setattr(run.FormerManifestSearch, "search", lambda _, situation, *more: situation)
    monkeypatch.setattr(run.PlanChecks, "find_blockers", lambda *_: [])

    def triage(facts, out=PLANS):
        monkeypatch.setattr(run, "_collect_facts", lambda *_: (facts, draft, seen))
        return run.run_triage(asked, TriageOptions(0), out, lambda _: "0" * 64)

    return triage
