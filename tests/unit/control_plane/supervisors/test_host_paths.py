"""The hostPath of etcd's data follows the directory, in a step and by hand."""

from dataclasses import replace
from pathlib import Path

from runbook.control_plane.supervisors.registry import mover
from runbook.plan import data_directories
from runbook.plan.plan import Paths
from runbook.plan.step import Command, Target
from runbook.restore.actions.manual import manual_rollback_lines
from tests.support.acting import act, run
from tests.support.fake.sessions import RUN_INPUTS, plan


def test_moving_the_data_changes_only_the_volume_in_the_manifest(tmp_path):
    data = f"{tmp_path}/etcd"
    whole = plan(1, moves=data)
    target = Target(whole, RUN_INPUTS, replace(whole.nodes[0], paths=Paths(data_dir=data, workspace=str(tmp_path))))
    saved, new = Path(target.run_dir, "manifests/etcd.yaml"), Path(data_directories.restored_data_dir(target))
    before = f"# path: {data}\nspec:\n  volumes:\n  - hostPath: {{'path': '{data}/'}}\n"
    saved.parent.mkdir(parents=True)
    saved.write_text(before)
    typed = Command(("sh", "-c", mover(target).follow_data_by_hand()))
    for back in (mover(target).follow_data(), [typed]):
        new.mkdir()
        assert not run(typed).ok
        assert act([*mover(target).follow_data(), typed]).ok
        assert saved.read_text() == before.replace(f"{data}/", f"{new}/")
        new.rmdir()
        assert act(back).ok
        assert saved.read_text() == before
    assert run(Command(("sh", "-nc", "\n".join(manual_rollback_lines(target))))).ok
