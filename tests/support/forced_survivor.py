"""Two histories of real members: one was started with --force-new-cluster, after the others had gone on."""

from runbook.snapshots.etcd_files.wal import records
from tests.support.members import disks_of


def force_the_third(members, skipped):
    """Leave all three stopped, the first two with /late, and the third with /doubt. Return where its old log ended.

    Etcd logs the forced removals after the commit on record. The first ``skipped`` of them do not reach the database,
    which is past them already.
    """
    survivor = members[2]
    for number in range(skipped):
        survivor.put(f"/early/{number}")
    survivor.snapshot().unlink()
    survivor.kill()
    members[1].wait()
    members[1].put("/late")
    members[1].snapshot().unlink()
    for member in members[:2]:
        member.kill()
    fork = _skip_terms(survivor, 5, skipped)
    survivor.start([survivor], "--force-new-cluster")
    survivor.wait()
    for _ in range(20):  # it overtakes the others in entries with a revision, and in those without
        survivor.put("/doubt")
        survivor.delete("/none")
    survivor.snapshot().unlink()
    survivor.kill()
    return fork


def overtake_the_third(members):
    """Let the first two go on, beyond the third one's term, index and revision, and stop them again."""
    for member in members[:2]:
        _skip_terms(member, 10)
        member.start(members)
    members[0].wait()
    for _ in range(60):
        members[0].put("/later")
    for member in members[:2]:
        member.snapshot().unlink()
    for member in members[:2]:
        member.kill()


def _skip_terms(member, terms, skipped=0):
    """Record a later term, and a commit ``skipped`` entries before the database's. Return where the log ended."""
    with disks_of([member]) as (disk,):
        disk.read_log()
    assert disk.log
    state = records.encode_hard_state(disk.log.last_term + terms, 0, disk.applied - skipped)
    with (member.data / "member/wal" / disk.log.end.file).open("r+b") as file:
        file.seek(disk.log.end.offset)
        file.write(records.encode_record(records.STATE, state, disk.log.end.crc)[0])
    return disk.log.end
