"""Choose the certificate and key that ``init`` writes into the plan: etcd's own, or a client's if those are refused."""

from __future__ import annotations

import contextlib
from dataclasses import replace

from runbook.base import untrusted
from runbook.checks.preflight.client_access import Tried, handshakes, objection, pairs, verdicts
from runbook.cluster.host_config import MemberConfig
from runbook.survey.causes.certificates import EXPIRES_SOON
from runbook.survey.certificate_flaws import flaws
from runbook.survey.collecting import Collecting, Collector, Cost, Visit
from runbook.survey.collectors import certificates as collector
from runbook.survey.facts.certificates import ETCD_CLIENT, Certificates, Credential
from runbook.survey.facts.setup import HostSetup

Pair = tuple[str, str]
"""A certificate and its key, by their paths on the host."""


def _collect(visit: Visit) -> Collecting[HostSetup]:
    """Choose by the handshakes of a running etcd; for a dead one, by its manifest and the certificates."""
    own = visit.own.setup
    tried = pairs(own.paths)
    if own.api and all(of_api := (own.api.file("etcd-certfile"), own.api.file("etcd-keyfile"))):
        tried = list(dict.fromkeys([*tried, of_api]))
    files = [Credential(role=ETCD_CLIENT, path=path, key=key, ca=own.paths.etcd_ca, needed=True) for path, key in tried]
    got = yield {"tls": handshakes(visit.target, tried), "files": collector.question(files)}
    objections = {}
    with contextlib.suppress(untrusted.ParseError):
        seen = collector.read(files, got["files"])
        objections = {pair: _why(pair, own.member, seen) for pair in tried}
    answers = verdicts(got["tls"])
    good = next((pair for pair in tried for t in answers if t == Tried("accepted", pair[0], t.why)), None)
    refused = next((t.why for t in answers if t.verdict == "refused"), "")
    if not (good or refused):
        good = next((pair for pair, why in objections.items() if not why), None)
    if good == tried[0]:
        return own
    if good:
        own = replace(own, paths=replace(own.paths, etcd_cert=good[0], etcd_key=good[1]), has_other_pair=True)
    return replace(own, rejection=objections.get(tried[0]) or refused)


def _is_in_doubt(visit: Visit) -> bool:
    return bool(visit.own.setup.member) and visit.target.node.has_tls and not visit.own.statuses


def _why(pair: Pair, member: MemberConfig | None, seen: Certificates) -> str:
    """Return the objection to a pair, judged by the files alone."""
    file = next(one for one in seen.files if (one.path, one.key) == pair)
    own = (str(flaw) for flaw in flaws(seen) if flaw.file == file and flaw.cause is not EXPIRES_SOON)
    return next(own, "") or objection(file, member)


CLIENT_PAIR = Collector("setup", "etcd's certificates", Cost.CLUSTER, _collect, _is_in_doubt)
