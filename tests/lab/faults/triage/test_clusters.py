"""Break a lab cluster, check what `runbook triage` recommends, paste its commands, and check that the cluster is well.

Triage's JSON calls the recovery options "ways". Each row of clusters.yaml is one test, and has these keys:

- `nodes`, `small`: the number of members, and whether their databases are small.
- `do`: the actions that break the cluster, such as "stop m2".
- `snapshot`: whether triage is told about a snapshot.
- `answer`: the option that triage must recommend.
- `source`: the public document that justifies this answer.
- `names`: text that must appear in triage's reason for the option.
- `also`: other options that must be available ("open").
- `person`: the actions that triage asks for but has no command for, such as booting a host.
- `choice`: an option that the user takes after the recommended one.
- `meanwhile`: the actions between those two options.
- `era`: the value that the etcd key `era` must have at the end. It is "old" in the snapshot and "kept" in the cluster,
  so it shows which data has survived.
"""

from pathlib import Path

import pytest
import yaml

from tests.lab.faults.triage.damage import do
from tests.lab.faults.triage.fixture_types import Up
from tests.support.patience import eventually

TABLE = yaml.safe_load(Path(__file__).with_name("clusters.yaml").read_text())


@pytest.mark.every_series(name="first-node-back-empty")
@pytest.mark.parametrize("name", TABLE["clusters"])
@pytest.mark.gate("faults", most=1)
def test_the_answer_is_right_and_its_commands_work(name: str, up: Up) -> None:
    row = TABLE["clusters"][name]
    assert row["source"] in TABLE["sources"]
    # `up` boots a lab cluster. The responder types commands against it.
    responder = up(nodes=row.get("nodes", 3), small=row.get("small", False))
    do(responder, *row["do"])

    snapshot_option = ("--snapshot", responder.snapshot) if row.get("snapshot") else ()
    report = responder.triage(*snapshot_option, "-o", "my plans")  # the printed commands must quote the space

    assert report["recommended"] == row["answer"]
    assert row.get("names", "") in report["ways"][row.get("choice", row["answer"])]["why"]
    assert all(report["ways"][other]["open"] for other in row.get("also", ()))

    do(responder, *row.get("person", ()))
    # `follow` pastes the option's commands into a shell.
    responder.follow(report["ways"][row["answer"]])
    if "choice" in row:
        do(responder, *row.get("meanwhile", ()))
        # Unless the cluster was just restored from a survivor, a new triage still finds a source to go back in time.
        assert row["answer"] == "survivor" or responder.triage(*snapshot_option)["ways"]["point-in-time"]["source"]
        responder.follow(report["ways"][row["choice"]])
    if row.get("choice") == "undelete":
        # The key `after` was written after the deletion. Unlike a restore, an undelete keeps it: etcdctl deletes 1 key.
        assert responder.etcdctl("m1", "del", "after").strip() == "1"

    responder.assert_whole(row.get("era", "old" if row["answer"] == "snapshot" else "kept"))
    eventually("nothing is left to do", lambda: responder.triage()["recommended"] == "nothing", within=30, every=10)
