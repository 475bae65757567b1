"""A search for manifests names the places that did not answer, unless the search for copies names them."""

import os
import shutil
import subprocess
from dataclasses import replace

import pytest

from runbook.control_plane.facts.records.snapshot import SearchedPlace
from runbook.control_plane.supervisors.kubeadm.reverting.host import ManifestHost
from runbook.plan.step import Result
from tests.support import live_triage
from tests.support.former_manifests import EditedHost
from tests.unit.triage import sketches

live = live_triage.live


def test_triage_names_only_what_the_search_for_copies_does_not(live):
    facts = sketches.facts_of(sketches.cluster("wiped wiped wiped"))
    first, *others = facts.hosts
    first = replace(
        first,
        setup=replace(first.setup, slow_places=("/root/nfs",)),
        services=replace(first.services, slow_places=("/tmp/nfs", "/root")),
    )
    searched = (SearchedPlace(f"host://{first.label}", limit="it did not finish", slow_places=("/root",)),)
    report = live(replace(facts, hosts=(first, *others), etcd=replace(facts.etcd, searched=searched)))
    (gap,) = [gap for gap in report.situation.analysis.not_checked if gap.id == "manifest-search"]
    assert gap.host == first.name
    assert " in /root/nfs, /tmp/nfs, perhaps " in gap.why


@pytest.mark.slow
def test_the_search_for_former_manifests_names_a_place_that_hangs(tmp_path):
    target = EditedHost(tmp_path).target()
    stat = tmp_path / "stat"
    stat.write_text(f'#!/bin/sh\ncase "$*" in *" /root"*) exec sleep 60 ;; esac\nexec {shutil.which("stat")} "$@"\n')
    stat.chmod(0o755)

    def answer(command):
        env = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
        done = subprocess.run(command.unmasked_argv(), capture_output=True, text=True, check=False, env=env)
        return Result(done.returncode, done.stdout, done.stderr)

    host = ManifestHost(target, answer)
    assert "/root" in host.slow_places(())
    assert f"{tmp_path}/former/etcd.yaml" in [copy.path for copy in host.find_copies(())]
