"""Check that the bundle fits the snapshot and the plan."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from dataclasses import asdict

from runbook.base.text import listed
from runbook.base.untrusted import ParseError
from runbook.checks.preflight import snapshot_content
from runbook.model.check import Answers, Check
from runbook.model.finding import Finding
from runbook.model.network_address import url_address
from runbook.model.plan import Plan
from runbook.model.step import Result, RunInputs
from runbook.snapshots.format.content import Content
from runbook.supervisors.kubeadm import control_plane, fit
from runbook.supervisors.kubeadm.control_plane import ControlPlane, address_of

AGAIN = "write the plan again with `runbook init --fresh-hosts`"


def plane_of(plan: Plan) -> ControlPlane | None:
    """Return what the bundle says; None if it was not fetched or is unusable, which other findings report."""
    try:
        return control_plane.of(bundle) if (bundle := plan.restore.snapshot.bundle) else None
    except ParseError:
        return None


class BundleFits(Check, id="BundleFits"):
    """The bundle has the CAs and the keys of the snapshot's cluster, and the files that the plan lists."""

    advice = "Use another snapshot, or write the plan again."
    slow, always_shown = True, True

    def look(self, plan: Plan, bound: RunInputs) -> Sequence[Result]:
        """The comparison with the snapshot."""
        source, (content, *_) = plan.restore.snapshot, snapshot_content.look(plan)
        if not (source.bundle and content.ok):
            return [Result(1, err=content.err or "the bundle was not fetched")]
        return [Result(0, json.dumps(asdict(fit.judge(source.bundle, source.path, Content.from_json(content.out)))))]

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Another check says why a snapshot could not be fetched."""
        (result,), source = answers[""], plan.restore.snapshot
        if not (result.ok and source.bundle):
            yield from () if source.trouble else [self.blocks("", result.err, "use another snapshot")]
            return
        found, plane, name = json.loads(result.out), plane_of(plan), source.bundle.name
        if found["faults"] or not plane:
            yield self.blocks("", f"{name} does not fit: {'; '.join(found['faults'])}", "use another snapshot")
        elif differs := list(_differences(plan, plane)):
            yield self.blocks("", f"the plan does not match {name}: {'; '.join(differs)}", AGAIN)
        elif found["unproven"]:
            yield self.warns("", f"{name}: {'; '.join(found['unproven'])}", "if the run fails, roll it back")
        else:
            yield self.ok("", f"{name}, from {plane.bundle.host}, has the CAs and the keys of the snapshot's cluster")


def _differences(plan: Plan, plane: ControlPlane) -> Iterator[str]:
    how = plan.rebuild
    if unlisted := sorted({*plane.files} - {*how.files}):
        yield f"the plan does not list {listed(unlisted)}"
    if lacking := sorted({*how.files} - {*plane.files}):
        yield f"the bundle does not have {listed(lacking)}"
    if how.old_endpoint != plane.endpoint:
        yield f"the cluster's endpoint was {plane.endpoint}, not {how.old_endpoint}"
    for node in plan.nodes:
        own, old = url_address(address_of(node)), url_address(plane.address)
        if not own or not old or own.version != old.version:
            yield f"{node.name} needs an IP address of the same family as {plane.address} in its peerURLs"
        elif (wanted := plane.on(node, address_of(node))) != node:
            keys = {"peer_urls": "peerURLs", "client_urls": "clientURLs", "paths": "paths", "api_server": "apiServer"}
            wrong = (key for field, key in keys.items() if getattr(wanted, field) != getattr(node, field))
            yield f"the manifests give {node.name} other {listed(wrong)}"
