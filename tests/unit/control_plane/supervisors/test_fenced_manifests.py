"""Where a repair leaves a fenced manifest, in a real shell."""

import subprocess
from pathlib import Path

from runbook.control_plane.supervisors import fence
from runbook.control_plane.supervisors.static_pods import repair_scripts, scripts


def test_fenced_manifests_stay_hidden_until_the_fence_is_lifted(tmp_path: Path) -> None:
    (manifests := tmp_path / "manifests").mkdir()
    hidden, places = [".etcd.yaml.fenced", ".vip.yaml.fenced"], (manifests, tmp_path / "saved")
    for name in hidden:
        (manifests / name).write_text(name)

    def after(script: str, *words: object) -> list[str]:
        subprocess.run(["sh", "-c", script, "runbook", *map(str, words)], check=True, capture_output=True)
        return sorted(file.name for file in manifests.iterdir())

    assert after(repair_scripts.KEEP, *places, "", "etcd.yaml") == hidden
    assert after(scripts.START, *places, "run", "", "", "etcd") == hidden
    assert after(scripts.START, *places, "run", "", "lift", "etcd") == [".vip.yaml.fenced", "etcd.yaml"]
    after(repair_scripts.KEEP, *places, "", "etcd.yaml")
    after(scripts.PARK, *places, "", "etcd")
    assert after(repair_scripts.PUT_BACK, scripts.START, *places, "run", "etcd") == hidden
    assert after(repair_scripts.RETIRE, *places) == hidden
    assert after(fence.LIFT_SCRIPT, manifests, tmp_path, tmp_path / "of-another-run", tmp_path) == hidden
    assert after(fence.LIFT_SCRIPT, manifests, tmp_path, "", tmp_path) == ["etcd.yaml", "vip.yaml"]


def test_a_missing_crictl_is_not_taken_for_a_stopped_runtime(tmp_path: Path) -> None:
    words = ["/bin/sh", "-c", f'systemctl() {{ echo "$*"; false; }}; {repair_scripts.RUNTIME}']
    done = subprocess.run(words, env={"PATH": str(tmp_path)}, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (1, "")
    assert "crictl" in done.stderr


def test_an_empty_copy_is_not_put_in_place(tmp_path: Path) -> None:
    (live := tmp_path / "live").mkdir()
    (tmp_path / "etcd.yaml").touch()
    words = ["/bin/sh", "-c", scripts.START, "runbook", live, tmp_path, "run", "", "lift", "etcd"]
    assert subprocess.run(words, capture_output=True, check=False).returncode == 1
    assert not list(live.iterdir())
