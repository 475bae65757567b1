"""Repeat the checks that need crictl once it is uploaded: after all preparations, before anything is stopped."""

from __future__ import annotations

from collections.abc import Sequence

from runbook.checks.static_pods.kubelets import Runtime
from runbook.checks.static_pods.listeners import Listeners
from runbook.cluster import tools
from runbook.model.check import Check
from runbook.model.plan import Plan
from runbook.model.step import Command, Target


class RuntimeAfterUpload(Runtime, id="RuntimeAfterUpload"):
    """The container runtime answers the uploaded crictl."""

    after_upload = True

    def applies(self, plan: Plan) -> bool:
        """Only a plan that uploads tools."""
        return bool(plan.tools.upload)

    def asks(self, n: Target) -> Sequence[Command]:
        """The same questions, if crictl is among the uploads."""
        return _again(Runtime(), n)


class ListenersAfterUpload(Listeners, id="ListenersAfterUpload"):
    """The uploaded crictl shows only kubeadm's containers on the ports."""

    def applies(self, plan: Plan) -> bool:
        """Only a plan that uploads tools."""
        return bool(plan.tools.upload)

    def asks(self, n: Target) -> Sequence[Command]:
        """The same questions, if crictl is among the uploads."""
        return _again(Listeners(), n)


def _again(check: Check, n: Target) -> Sequence[Command]:
    return [tools.with_crictl(n, c) for c in check.asks(n)] if "crictl" in tools.uploaded(n.plan, n.bound) else ()
