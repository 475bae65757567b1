"""The first copy of a serving member, when etcd compacts before the later ones."""

import io
from unittest.mock import Mock

import pytest

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.operate.view.progress import waiting
from runbook.snapshots.members.recovery import early_copy
from runbook.snapshots.members.recovery.disks import HostDisk
from tests.support.members import cluster, notes_by_id, recover


@pytest.mark.slow
def test_the_early_copy_is_used_only_if_it_agrees_with_the_log(monkeypatch):
    with cluster() as (member,):
        for number in range(20):
            member.put(f"key-{number}")
        wanted = member.put("era", "the wanted one")
        state = member.state()
        last = member.put("era", "lost")
        first = member.snapshot().read_bytes()
        member.call("kv/compaction", revision=last, physical=True)
        member.snapshot()  # etcd commits for it
        member.kill()

        monkeypatch.setattr(early_copy, "take", lambda _, out, _members: out.write(first))
        assert "early-copy" in notes_by_id(recover([member], wanted))
        with member.restored() as new:
            assert new.state() == state

        for damaged in (first.replace(b"the wanted one", b"the wanted 0ne"), first[:9000], bytes(len(first))):
            monkeypatch.setattr(early_copy, "take", lambda _, out, _members, data=damaged: out.write(data))
            with pytest.raises(Refused):
                recover([member], wanted)


def test_a_warning_is_shown_if_there_is_no_room_for_the_early_copy():
    disk, screen = Mock(HostDisk, applied=1, files=Mock(), database_path="db"), io.StringIO()
    disk.files.measure.return_value = [Mock(used=1 << 60)]
    with waiting.printing_notices(screen):
        assert not early_copy.take(disk, io.BytesIO())
    assert all(word in screen.getvalue() for word in ("warning", "compacts", "TMPDIR", scratch.directory()))
    disk.copy_database.assert_not_called()


@pytest.mark.parametrize(
    ("log", "members", "is_taken"), [([5], 1, False), ([5], 3, True), ([64, 64, 1], 1, True), ([1], 5, False)]
)
def test_the_logs_of_all_members_count(log, members, is_taken):
    megabytes = {"db": 20} | {f"{number}.wal": used for number, used in enumerate(log)}
    disk = Mock(HostDisk, applied=1, files=Mock(), database_path="db")
    disk.log_paths.return_value = list(megabytes)[1:]
    disk.files.measure = lambda paths: [Mock(used=megabytes[path] * 10**6) for path in paths]
    assert early_copy.take(disk, io.BytesIO(), members) == is_taken == disk.copy_database.called
