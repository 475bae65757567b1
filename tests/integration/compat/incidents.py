"""An incident for each repair that came with 0.4.0, and one for a revert.

The recorder and the tests of killed runs share them.
"""

from collections.abc import Callable
from dataclasses import dataclass

from tests.integration.compat.release_driver import ReleaseDriver
from tests.lab.addresses import move
from tests.lab.repair_runs import MANIFESTS, plan, restore_alone
from tests.lab.stories.cluster import write_note
from tests.support.lab_shop import delete, open_shop

FORMER = "/etc/kubernetes/manifests.old"
NEW_ADDRESS = "10.0.1.20"
BEFORE_THE_DELETION = {"from": "member://freshest?until=before-delete:namespace/shop"}


@dataclass(frozen=True)
class Incident:
    breaks: Callable[[ReleaseDriver], object]
    repair: tuple[dict[str, object], ...]
    nodes: int = 1

    def happen(self, at):
        """Break the lab, and return the plan that repairs it."""
        self.breaks(at)
        return plan(at, *self.repair)


def lose_the_shop(at):
    open_shop(at)
    delete(at)


def make_a_bad_sync(at):
    """Overwrite the note "prices", delete the note "stock", and write a later note. Return the command that reverts."""
    write_note(at, "good", name="prices")
    write_note(at, "good", name="stock")
    before = at.revision("m1")
    write_note(at, "bad", name="prices")
    at.kubectl("delete", "configmap", "stock", "--namespace=default")
    after = at.revision("m1")
    write_note(at, "later work", name="later")
    return ("revert", "--to", str(before), "--through", str(after), *at.logins())


def _lose_a_certificate(at):
    at.sh("m1", "rm /etc/kubernetes/pki/apiserver-kubelet-client.crt")


def _move(at):
    move(at.lab, m1=NEW_ADDRESS)
    at.boot("m1")


def _keep_other_manifests(at):
    at.sh("m1", f"cp -a {MANIFESTS} {FORMER} && cd {FORMER} && sed -i 's/cpu: 1/cpu: 2/' etcd.yaml kube-scheduler.yaml")


INCIDENTS = {
    "undelete": Incident(lose_the_shop, ({"undelete": "namespace/shop"},)),
    "reissue": Incident(_lose_a_certificate, ({"reissueCertificates": "m1"},)),
    "revert": Incident(_keep_other_manifests, ({"revertManifests": "m1", "from": FORMER},)),
    "readdress": Incident(_move, ({"readdress": "m1"},)),
    "fence": Incident(
        lambda at: restore_alone(at, "m3"), ({"fence": "m3"}, {"replace": "m3", "discardWrites": True}), nodes=3
    ),
}
