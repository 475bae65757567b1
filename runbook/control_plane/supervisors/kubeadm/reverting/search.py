"""Choose among the copies of a host's manifests the last ones that can have worked."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from runbook.control_plane.supervisors.kubeadm.reverting import rules
from runbook.control_plane.supervisors.kubeadm.reverting.change import Manifest, ManifestChange, RevertObjection
from runbook.control_plane.supervisors.kubeadm.reverting.host import ManifestCopy, ManifestHost
from runbook.control_plane.supervisors.static_pods import host_config
from runbook.hosts.programs.host_config import HostConfig
from runbook.plan.services import API_AND_CONTROLLERS, API_SERVER, ETCD

_MAX_TRIED = 8
"""The most copies of one manifest about which the host is asked."""


@dataclass
class ManifestSearch:
    """``failing`` has the components that do not work, each with its last words. ``refused``: why copies are unfit."""

    host: ManifestHost
    copies: Sequence[ManifestCopy]
    failing: Mapping[str, str]
    refused: list[RevertObjection] = field(default_factory=list)

    def choose(self, version: str = "") -> dict[ManifestChange, ManifestCopy]:
        """Return a change for each failing pod, or none at all. An etcd that works stays as it is.

        Kubernetes' three pods end with one version if the copies allow it: ``version``, or the one to which a failing
        pod goes back. kubeadm spreads their backups over several directories if an upgrade was tried twice.
        """
        choice: dict[ManifestChange, ManifestCopy] = {}
        for name in self.failing:
            wanted_version = "" if name == ETCD else version
            newest = self._find_newest(name, wanted_version) or self._find_newest(name, "")
            if not newest:
                return {}
            choice |= newest
            (change,) = newest
            if name in API_AND_CONTROLLERS and change.former.version != change.present.version:
                version = version or change.former.version
        for name in API_AND_CONTROLLERS:
            if version and name not in self.failing and self.host.present[name].version not in ("", version):
                choice |= self._find_newest(name, version)
        objections = list(rules.check_together(self.host, list(choice)))
        return choice if self._allows(objections) else {}

    def _find_newest(self, name: str, version: str) -> dict[ManifestChange, ManifestCopy]:
        fitting = [(change, copy) for change, copy in self._changes(name) if version in ("", change.former.version)]
        for change, copy in fitting[:_MAX_TRIED]:
            if self._allows(rules.check_change(self.host, change)):
                return {change: copy}
        return {}

    def _allows(self, objections: Sequence[RevertObjection]) -> bool:
        blocking = [objection for objection in objections if objection.blocks]
        if blocking and blocking[0] not in self.refused:
            self.refused.append(blocking[0])
        return not blocking

    def _changes(self, name: str) -> Iterator[tuple[ManifestChange, ManifestCopy]]:
        present = self.host.present[name]
        seen = set()
        for copy in sorted(self.copies, key=lambda copy: (copy.current_ago, copy.saved_ago)):
            if copy.text in seen:
                continue
            pod = Manifest(copy.text).pod
            if pod and pod.name == name:
                seen.add(copy.text)
                change = ManifestChange(name, copy.path, present, self.host.former_manifest(name, copy.text))
                if not (change.former.means_the_same(present) or self._fails_alike(change)):
                    yield change, copy

    def _fails_alike(self, change: ManifestChange) -> bool:
        """Return True if the copy has the same image, and also the flags of which the pod complains."""
        former = change.former.pod
        present = change.present.pod
        if not (former and present) or former.image != present.image:
            return False
        named = set(re.findall(r"(?<![\w-])--?([a-z][\w-]+)", self.failing.get(change.name, "")))
        blamed = {word for word in present.command if word.lstrip("-").partition("=")[0] in named}
        return bool(blamed) and blamed <= set(former.command)


def config_after(host: ManifestHost, changes: Sequence[ManifestChange]) -> HostConfig:
    """Return the settings of those services that the changes concern."""
    pods = {change.name: change.former.pod for change in changes}
    directory = host.target.node.paths.manifests
    etcd = pods.get(ETCD)
    api = pods.get(API_SERVER)
    return HostConfig(
        host_config.member_config(etcd, directory) if etcd else None,
        host_config.api_server_config(api, directory) if api else None,
    )
