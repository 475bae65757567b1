"""The comparison before a promotion, on a real learner."""

import shutil
import subprocess

import pytest

from runbook.repair.scripts import COMPARE_LEARNER
from tests.support.members import Member, b64, cluster

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("series", ["3.5", "3.6"])
@pytest.mark.parametrize("in_the_log", ["the same write", "another write", "no write"])
def test_a_learner_differs_if_the_leaders_log_lacks_a_write_of_its_database(series, in_the_log):
    with cluster(1, series) as (leader,):

        def restart_with(data):
            leader.kill()
            shutil.rmtree(leader.data)
            shutil.copytree(data, leader.data)
            leader.start([leader])
            leader.wait()

        def stopped_copy(name):
            leader.process.terminate()
            leader.process.wait()
            return shutil.copytree(leader.data, leader.box.directory / name)

        if in_the_log == "the same write":
            leader.put("/a")
        else:
            restart_with(base := stopped_copy("base"))
            leader.put("/a")
            for _ in range(5):  # so that the database is past the other write, wherever etcd has put its own entries
                leader.delete("/none")
            right = stopped_copy("right")
            restart_with(base)
            if in_the_log == "another write":
                leader.put("/b")
            for _ in range(10):
                leader.delete("/none")
            mixed = stopped_copy("mixed")
            shutil.copy(right / "member/snap/db", mixed / "member/snap/db")
            restart_with(mixed)
        leader.put("/later")
        learner = Member(leader.box, leader.program, "m2")
        assert "header" in leader.call("cluster/member/add", peerURLs=[learner.peer], isLearner=True)
        learner.start([leader, learner], "--initial-cluster-state=existing")
        words = ("90", "m2", learner.peer, leader.url, leader.program.with_name("etcdctl"))
        done = subprocess.run(["sh", "-c", COMPARE_LEARNER, "sh", *words], capture_output=True, text=True, check=False)
        has_it = "kvs" in learner.call("kv/range", key=b64("/a"), serializable=True)
        assert (done.returncode, bool(done.stdout)) == (0, not has_it), done
        assert has_it == (in_the_log == "the same write")
