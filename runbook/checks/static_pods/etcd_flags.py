"""Check that etcd's flags do not harm restored data, and that etcd.yaml has every setting that the checks need."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from runbook.checks.static_pods.manifests import OnManifests
from runbook.hosts.commands import ssh_command
from runbook.model.finding import Finding
from runbook.model.plan import Node, Plan
from runbook.supervisors.static_pods import etcd_pod
from runbook.supervisors.static_pods.manifest_files import File


class EtcdFlags(OnManifests, id="EtcdFlags"):
    """Etcd's settings are clear, and none endangers the data."""

    advice = "Correct the setting in `etcd.yaml`, or in etcd's configuration file."

    def host(self, plan: Plan, node: Node, found: Mapping[str, File]) -> Iterator[Finding]:
        """Check flags, ETCD_… variables and the configuration file. A setting that cannot be read blocks."""
        file = found.get("etcd.yaml")
        if file is None or file.pod is None or file.pod.main.program != "etcd":
            return  # reported by the check of the four manifests
        edit = ssh_command(node, "vi", file.pod.config_file or f"{node.paths.manifests}/etcd.yaml")
        place = file.pod.config_file or "etcd.yaml"
        destroys, unknown = list(etcd_pod.destroys(file.pod)), list(etcd_pod.unknown(file.pod))
        weakens = list(etcd_pod.weakens(file.pod))
        if destroys:
            yield self.blocks(node.name, "; ".join(destroys), f"remove this setting from {place}: {edit}")
        if unknown:
            do = f"in {place}, give every setting once, with a plain value: {edit}"
            yield self.blocks(node.name, f"etcd.yaml: {'; '.join(unknown)}", do)
        if weakens:
            yield self.warns(
                node.name, "; ".join(weakens), f"remove this setting from {place} unless you need it: {edit}"
            )
        if not destroys and not unknown and not weakens:
            yield self.ok(node.name, f"etcd's settings in {place} are clear, and none endangers the data")
