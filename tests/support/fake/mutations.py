"""Ways to break the program, one safeguard each: the sweep must notice every one of them.

Each is called in the sweep's own process (``play(…, before=…)``), so nothing leaks into other tests.
"""

from collections.abc import Sequence
from typing import Any

from transitions import EventData

from runbook.base.shell import Script
from runbook.control_plane.supervisors.static_pods import crictl
from runbook.control_plane.supervisors.static_pods import scripts as pod_scripts
from runbook.control_plane.supervisors.static_pods.supervisor import StaticPods
from runbook.engine.lifecycle import StepRun
from runbook.engine.runs.custom_steps import CustomStepRecord
from runbook.hosts.programs import file_edits
from runbook.operate.consent import revival
from runbook.plan.services import API_AND_CONTROLLERS
from runbook.plan.states import ProbeVerdict
from runbook.plan.step import EMPTY_PROBE, Result
from runbook.restore import scripts
from runbook.restore.actions import cluster, data
from runbook.restore.steps import outage
from runbook.restore.steps.outage import StartEtcd, StopApiServers, SwapData
from tests.support.fake.hosts import FakeHosts
from tests.support.step_scripts import HOMES, all_scripts


def no_settling() -> None:
    """A resumed engine does not wait for what an earlier one left running."""
    FakeHosts.wait_idle_and_claim = lambda self, hosts, wait: {h: Result(0) for h in hosts}


def no_marker() -> None:
    """A restore that was cut off is taken for a whole one."""
    _cut("RESTORED", 'grep -qxF -- "$sha256" "$marks/restored"', lines=1)


def local_success_forgotten() -> None:
    """A resume does not look whether a plan's local command has succeeded."""
    CustomStepRecord.succeeded_on = lambda self, host: False


def custom_beginning_not_durable() -> None:
    """A power cut takes back the marker that a plan's command has begun."""
    _cut("OWN_RUN", 'sync -d -- "$step.began"', lines=1)


def no_aside_marker() -> None:
    """The swap does not note that the old data has been put aside."""
    _cut("SWAP", 'touch -- "$marks/old-aside"', lines=2)


def no_swapped_marker_in_probe() -> None:
    """The swap counts as done without its marker."""
    _cut("SWAPPED", '[ -e "$marks/swapped" ]', lines=1)


def no_barrier() -> None:
    """A step begins although the one before is done on some hosts only."""
    StepRun.done_everywhere = lambda self, _: (
        not self.answers or any(answer.verdict is ProbeVerdict.YES for answer in self.answers.values())
    )


def undo_unproven() -> None:
    """A step counts as undone without being asked for."""
    StepRun.undone_everywhere = lambda self, _: True


def journal_after_acting() -> None:
    """The journal line is written after the action that it announces."""
    late: dict[int, Sequence[Any]] = {}

    def record(self: StepRun, event: EventData) -> None:
        assert event.transition is not None
        assert event.transition.dest is not None
        words = (self.step, event.transition.source, event.transition.dest, event.event.name, self.answers)
        if event.transition.dest in ("ACTING", "UNDOING"):
            late[id(self)] = words
        else:
            self.runner.record_step(*words)

    def acting(self: StepRun, _: EventData) -> None:
        self.runner.act(self.step)
        self.runner.record_step(*late.pop(id(self)))

    def undoing(self: StepRun, _: EventData) -> None:
        self.runner.undo(self.step)
        self.runner.record_step(*late.pop(id(self)))

    StepRun.record = record
    StepRun.on_enter_ACTING = acting
    StepRun.on_enter_UNDOING = undoing


def _overlook_revivals() -> None:
    """That look would stop the service first, and so hide the safeguard that is taken away."""
    revival.find_revival = lambda _: None


def no_ready() -> None:
    """A step begins without asking whether it may, and the swap does not stop what somebody started again.

    Either of the two is enough where one host is concerned.
    """
    _overlook_revivals()
    StepRun.every_host_ready_or_done = lambda self, _: True
    SwapData.do = lambda self, target: [data.swap(target)]


def no_compare() -> None:
    """A manifest is parked without comparing it with its saved copy."""
    _cut("PARK", "cmp --", lines=4)


def containers_only() -> None:
    """A pod counts as gone when no container of it runs, although the kubelet may start another."""
    at = next(i for i, line in enumerate(pod_scripts.AWAIT_STOPPED.split("\n")) if "listed=$(crictl pods" in line)
    lines = pod_scripts.AWAIT_STOPPED.split("\n")
    lines[at : at + 2] = ["""  listed='"items":'"""]
    text = "\n".join(lines)
    pod_scripts.AWAIT_STOPPED = Script("AWAIT_STOPPED", text)
    crictl.parse_sandboxes = lambda _: ()


def no_new_kubelet() -> None:
    """The runtime stops the pods under a kubelet that still knows them."""
    _cut("STOP", "systemctl try-restart", lines=1)


def dead_etcd_stays_dead() -> None:
    """A member that was found dead counts as stopped, and neither a probe nor the swap looks at it again."""
    SwapData.do = lambda self, target: [data.swap(target)]
    outage._probe_etcd_stopped = lambda target: EMPTY_PROBE


def dead_etcd_stays_parked() -> None:
    """Only the undo of `StopEtcd` puts etcd's manifest back."""
    StopApiServers.do = lambda self, target: [
        cluster.record_api_readiness(target),
        *StaticPods(target).stop_with_dead_etcd(*API_AND_CONTROLLERS),
    ]
    outage._may_stop_dead_etcd_early = lambda target: False


def no_guard_at_the_start() -> None:
    """Etcd is started although an API server's manifest is there again."""
    _cut("START", 'if [ -e "$from/$manifest_name" ]', lines=4)
    _overlook_revivals()
    StartEtcd.ready = SwapData.done


def no_syncs() -> None:
    """Nothing is made durable before it is recorded."""
    # The fake answers these by their text.
    sources = (scripts.TAKE_SOURCE, scripts.UNTAKE, scripts.TAKEN, scripts.UNTAKEN, scripts.SOURCE_FIGURES)
    known = (*sources, pod_scripts.KEEP_SERVER)
    for name, text in all_scripts().items():
        if text not in known:
            setattr(HOMES[name], name, Script(name, text.replace("sync -", ": -")))


def partial_edits_stay() -> None:
    """The undo of an edit that was cut off leaves its partial files."""
    text = _replaced(file_edits.END_EDIT, 'if [ -e "$part" ]; then rm -f -- "$part"; fi', "")
    file_edits.END_EDIT = _replaced(text, 'if [ -n "$first" ]; then rm -f -- "$first.part"; fi', "")


def upload_after_the_last_change() -> None:
    """A swap also tries the edit of the hostPath that it does not need."""
    follow = StaticPods.follow_data
    StaticPods.follow_data = lambda self, directory="": follow(self)


BLOCK_AGAIN = '[ -d "$new" ] && [ -d "${blocker%/*}/" ]'


def blocker_not_rewritten() -> None:
    """A cancelled rollback does not block the old data directory again."""
    scripts.MOVE_DIRECTORY = _replaced(scripts.MOVE_DIRECTORY, BLOCK_AGAIN, "[ -z never ]")


def markers_in_the_wrong_order() -> None:
    """A move is noted before the directory from which it starts, and the undo believes the notes, not the disk.

    Either of the two safeguards is enough.
    """
    scripts.MOVE_DIRECTORY = _replaced(scripts.MOVE_DIRECTORY, BLOCK_AGAIN, '[ "$from" = "$new" ]')
    origin, move = '  if [ -d "$new" ]; then touch -- "$marks/from-new"; fi\n', '  touch -- "$marks/moving"\n'
    scripts.MOVE_DIRECTORY = _replaced(scripts.MOVE_DIRECTORY, origin + move, move + origin)


def _replaced(script: Script, old: str, new: str) -> Script:
    assert old in script, f"{script.name} no longer has {old}"
    return Script(script.name, script.replace(old, new))


def _cut(name: str, begins: str, *, lines: int) -> None:
    """Take lines out of a script, from the one that begins so."""
    text: list[str] = all_scripts()[name].split("\n")
    at = next(i for i, line in enumerate(text) if line.strip().startswith(begins))
    del text[at : at + lines]
    setattr(HOMES[name], name, Script(name, "\n".join(text)))
