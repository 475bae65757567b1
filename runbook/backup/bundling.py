"""Read the bundle that goes into a store with a snapshot."""

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import reduce

from runbook.backup import kubeadm_settings
from runbook.base.text import listed
from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors.kubeadm import capture, comparison, control_plane, needs
from runbook.hosts.parallel import connect
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.plan.backup_plan import Backup
from runbook.plan.bundle import Bundle
from runbook.plan.sequels import ask_with_sequels
from runbook.plan.step import Result, Target
from runbook.plan.transport import READ_ONLY_CLAIM


@dataclass(frozen=True)
class BundleReading:
    """What there is of a bundle. ``why`` says why it is incomplete, or why there is none."""

    bundle: Bundle | None = None
    why: str = ""
    warnings: tuple[str, ...] = ()

    def judged_by(self, backup: Backup) -> BundleReading:
        """Return the reading for a plan, which may say that the hosts are not meant to have the keys of their CAs."""
        if not (self.bundle and (keys := needs.cas_without_key(self.bundle))):
            return self
        if not backup.external_ca:
            return replace(self, why=f"{self.why}; if the cluster has an external CA, set spec.externalCA to true")
        bundle = replace(self.bundle, external_ca=True)
        if needs.describe_lacks(bundle, keys):
            return replace(self, bundle=bundle)
        return replace(self, bundle=replace(bundle, complete=True), why="")


def read(target: Target, prefix: str = ETCD_PREFIX) -> BundleReading:
    """Read the files of all the plan's hosts. The bundle has those of ``target``, and what only the others have."""
    targets = [replace(target, host=node) for node in target.plan.members]
    with contextlib.closing(connect(targets, READ_ONLY_CLAIM)) as hosts:
        answers = ask_with_sequels(hosts.ask, {host.name: [capture.bundle_question(host)] for host in targets})
        files = {name: result for name, (result,) in answers.items()}
        reading = assemble(target, files)
        if reading.bundle is None or reading.bundle.cluster_configuration:
            return reading
        return assemble(
            target, files, hosts.ask({target.name: kubeadm_settings.questions(target, prefix)})[target.name]
        )


def assemble(target: Target, answers: Mapping[str, Result], etcd_answers: Sequence[Result] = ()) -> BundleReading:
    """Make the bundle of the hosts' answers. Whatever it lacks, it is stored: the CAs are irreplaceable."""
    try:
        captured = capture.parse(target.node, answers[target.name])
    except ParseError as error:
        return _assemble_from_others(target, answers, f"cannot read the bundle on {target.name}: {error}")
    bundles = [captured.bundle]
    warnings = [f"the bundle from {target.name}: {text}" for text in captured.warnings]
    for name in sorted(answers.keys() - {target.name}):
        try:
            other = capture.parse(target.plan.node(name), answers[name]).bundle
        except ParseError as error:
            warnings.append(f"the bundle was not compared with the files of {name}: {error}")
            continue
        if comparison.is_same_cluster(captured.bundle, other):
            bundles.append(other)
        else:
            warnings.append(f"the bundle has nothing from {name}, which does not have the same CA as {target.name}")
    # The four manifests have their host's address, so they all come from the first host that has them all.
    bundles.sort(key=lambda candidate: not needs.has_components(candidate))
    if differences := "; ".join(comparison.describe_differences(bundles)):
        warnings.append(
            f"the hosts have different files, so the bundle contains the files of {bundles[0].host}, and also those "
            f"that exist only on other hosts: {differences}"
        )
    bundle = capture.within_limit(reduce(comparison.unite, bundles))
    if etcd_answers:
        bundle = kubeadm_settings.with_settings(bundle, etcd_answers)
    if missing := needs.describe_lacks(bundle):
        causes = f"; on {target.name}, {listed(captured.causes)}" if captured.causes else ""
        return BundleReading(
            replace(bundle, complete=False), f"the bundle lacks {listed(missing)}{causes}", tuple(warnings)
        )
    return BundleReading(replace(bundle, complete=True), "", (*warnings, *_warn_if_unusable(bundle)))


def _assemble_from_others(target: Target, answers: Mapping[str, Result], why: str) -> BundleReading:
    """Make the bundle without the files of ``target``. Only the others' agreement then shows the cluster's CA."""
    others = {name: answers[name] for name in sorted(answers) if name != target.name}
    bundles = {}
    for name, answer in others.items():
        with contextlib.suppress(ParseError):
            bundles[name] = capture.parse(target.plan.node(name), answer).bundle
    if not bundles:
        return BundleReading(why=why)
    first = min(bundles)
    if not all(comparison.is_same_cluster(bundles[first], bundle) for bundle in bundles.values()):
        return BundleReading(why=f"{why}; no common CA was found on {listed(bundles)}")
    reading = assemble(replace(target, host=target.plan.node(first)), others)
    return replace(reading, warnings=(f"{why}; it has the files of {listed(bundles)} instead", *reading.warnings))


def _warn_if_unusable(bundle: Bundle) -> Iterator[str]:
    """Yield a warning if runbook could not build new machines from the bundle.

    It is only a warning, because a person can still use a complete bundle.
    """
    try:
        obstacles = "; ".join(control_plane.parse_control_plane(bundle).obstacles())
    except ParseError as error:
        obstacles = str(error)
    if obstacles:
        yield f"runbook could not build new machines from this bundle: {obstacles}"
