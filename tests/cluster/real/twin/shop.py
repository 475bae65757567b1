"""An application that Helm deploys: the chart `shop`, with hooks, a subchart and a CRD."""

import random
from dataclasses import dataclass

from tests.cluster.real.building import PAUSE_IMAGE
from tests.cluster.real.twin.team import CHARTS, MISSING_IMAGE, Team

NEW_CLAIM = "claim=true"
"""A revert never deletes a claim, so the team cannot become equal to its twin, and the result must name what stays."""
NEVER_READY = (f"image={MISSING_IMAGE}", f"cache.image={MISSING_IMAGE}", "probe=true")
"""With these values, `helm upgrade --wait` would not end."""
BAD_VALUES = (
    *NEVER_READY,
    "url=bad-url",
    "file=bad-file",
    "password=bad-password",
    "mode=bad-mode",
    "selector=nothing",
    "verb=delete",
    "replicas=0",
    "schedule=",
    "installCRDs=false",
    "lockdown=true",
    "worker=true",
    "cache.enabled=false",
    "cache.size=bad-size",
)


@dataclass(frozen=True)
class Shop:
    """``values`` are the good ones. A release that ``has_history`` was upgraded before."""

    values: tuple[str, ...]
    has_history: bool

    @classmethod
    def draw(cls, chance: random.Random) -> Shop:
        checksum = chance.choice(["true", "false"])
        policy = chance.choice(["before-hook-creation", "hook-succeeded"])
        return cls((f"checksum={checksum}", f"hook.deletePolicy={policy}"), has_history=chance.random() < 0.3)

    def install(self, team: Team) -> None:
        if self.has_history:
            self.deploy(team, "--set", "verb=list")
        self.deploy(team)
        team.kubectl("wait", "--for=condition=Established", f"crd/topics.{team.group}")
        topic = {"apiVersion": f"{team.group}/v1", "kind": "Topic", "spec": {"partitions": 3}}
        topics = [topic | {"metadata": {"name": "orders", "namespace": name}} for name in (team.name, team.edge)]
        team.send("apply", objects=topics)

    def deploy(self, team: Team, *options: str) -> None:
        # The hook needs a program that ends with 0, and each node has the image of kube-proxy.
        hook_image = f"registry.k8s.io/kube-proxy:{team.lab.spec['kubernetes']}"
        values = ",".join([f"global.image={PAUSE_IMAGE}", f"hook.image={hook_image}", *self.values])
        force = ["--force-conflicts"] if team.helm_version >= 4 else []
        team.helm("upgrade", "--install", "shop", str(CHARTS / "shop"), "--set", values, *force, *options)
