"""Manual commands for a host on which a rollback cannot continue. They do the same as the undo steps.

Each line can be repeated, and does nothing if its work is done. After that, a rollback detects the new state and
continues from there.
"""

from collections.abc import Sequence

from runbook.base.pasting import comment, format_command, format_word
from runbook.control_plane.supervisors.registry import mover, supervisor
from runbook.plan import data_directories
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.services import API_SERVER, ETCD
from runbook.plan.step import Target
from runbook.restore.actions import new_directory
from runbook.restore.actions.data import swap_back


def manual_rollback_lines(target: Target) -> Sequence[str]:
    """Lines for a root shell on the host that put data and manifests back, with this run's paths."""
    run_id = target.inputs.run
    marker_dir = format_word(target.generation_dir)
    if target.plan.uses_new_directory:
        still_swapped_test = f"[ -e {marker_dir}/moving ]"
    else:
        still_swapped_test = f"[ -e {marker_dir}/old-aside ] && [ ! -e {marker_dir}/new-away ]"
    first_start_line, *other_start_lines = supervisor(target).start_by_hand()
    if not target.runs_service(ETCD):
        return ["# only once etcd runs with its old data on every member:", first_start_line, *other_start_lines]
    shared_api_warning = [
        "# this API server uses all members: type the rest only once every member has its old data back"
    ]
    return [
        *supervisor(target).stop_by_hand(),
        *(_move_directory_back_lines(target) if target.plan.uses_new_directory else _swap_back_lines(target)),
        *(shared_api_warning if target.plan.runs_as.etcd_unit and target.runs_service(API_SERVER) else []),
        comment(f"last, once every host has its old data back. Run {run_id} is then undone here:"),
        f"if {still_swapped_test}; then",
        f"  echo 'the data directory of etcd still has the {target.inputs.generation.incoming_data} data: STOP'",
        f"else {first_start_line}",
        *other_start_lines,
        "fi",
    ]


def _move_directory_back_lines(target: Target) -> Sequence[str]:
    """Return shell lines that move the directories back by running the undo's own scripts.

    The directories can be in too many states for a few plain commands.
    """
    undo_commands = (
        *new_directory.move_directories_back(target, swap_back(target)),
        new_directory.remove_markers(target),
    )
    argvs = [command.unmasked_argv() for command in undo_commands]
    variable_by_script = {
        script_text: f"undo{number}" for number, script_text in enumerate(dict.fromkeys(argv[2] for argv in argvs))
    }
    assignments = [
        line
        for script_text, variable in variable_by_script.items()
        for line in f"{variable}={format_word(script_text)}".splitlines()
    ]
    *calls, unmark_call = [format_command(t'  sh -c "${variable_by_script[argv[2]]}" {argv[3:]} &&') for argv in argvs]
    run_dir = format_word(target.generation_dir)
    config_edit = f"  {mover(target).follow_data_by_hand()} &&"
    return [*assignments, f"[ -e {run_dir}/moving ] &&", *calls, config_edit, unmark_call, f"  sync -f {run_dir}"]


def _swap_back_lines(target: Target) -> Sequence[str]:
    """Return shell lines that put the old data back, as ``scripts.SWAP_BACK`` does.

    They move the new data away only once, and only if the old data is there.
    """
    paths = target.node.paths
    tag = target.data_tag
    data_dir = format_word(paths.data_dir)
    run_dir = format_word(target.generation_dir)
    old_dir = HiddenDirectory.OLD.path_in(data_dir, tag)
    discarded_dir = HiddenDirectory.DISCARDED.path_in(data_dir, tag)
    presence_tests = [f"[ -e {old_dir}/member ] || [ ! -e {run_dir}/had-member ]"]
    discard_lines = [f"[ ! -e {data_dir}/member ] || mv -T {data_dir}/member {discarded_dir}/member"]
    move_back_lines = []
    sync = format_command(t"sync -f {list(filter(None, (paths.data_dir, paths.wal_dir, target.generation_dir)))}")
    if paths.wal_dir:
        wal_dir = format_word(paths.wal_dir)
        old_wal = HiddenDirectory.OLD.path_in(wal_dir, tag)
        discarded_wal = HiddenDirectory.DISCARDED.path_in(wal_dir, tag)
        find_args = "-mindepth 1 -maxdepth 1 ! -name '.*' ! -name lost+found -exec mv -t"
        presence_tests.append(f"ls {old_wal}/*.wal > /dev/null || [ ! -e {run_dir}/had-wal ]")
        discard_lines += [
            f"mkdir -p -m 700 {discarded_wal}",
            f"find -H {wal_dir} {find_args} {discarded_wal} -- {{}} +",
        ]
        move_back_lines.append(f"[ ! -d {old_wal} ] || find -H {old_wal} {find_args} {wal_dir} -- {{}} +")
    move_back_lines.append(f"[ ! -e {old_dir}/member ] || mv -T {old_dir}/member {data_dir}/member")
    return [
        f"(set -e; if [ -e {run_dir}/old-aside ] && [ ! -e {run_dir}/new-away ]; then",
        *(f"  {{ {line}; }} || {{ echo 'the old data is missing: STOP'; exit 1; }}" for line in presence_tests),
        f"  mkdir -p -m 700 {discarded_dir}",
        *(f"  {line}" for line in discard_lines),
        f"  {sync}; touch {run_dir}/new-away; fi",
        *(f"  {line}" for line in move_back_lines),
        f"{sync})",
    ]


def recover_old_data_lines(target: Target) -> Sequence[str]:
    """Lines that put old data back after somebody has moved it; the rollback does the rest."""
    data_dir = format_word(data_directories.data_dir_after_swap(target))
    tag = target.data_tag
    old_dir = HiddenDirectory.OLD.path_in(format_word(data_directories.hidden_dirs_parent(target)), tag)
    caveat = f"{data_dir}/member is the {target.inputs.generation.incoming_data} data"
    return [
        comment(f"finds the old data, but {caveat}"),
        f"find / {data_dir} -xdev -type d -path '*/member/snap'",
        f"mkdir -p -m 700 {old_dir}",
        comment("from a backup of this host, take `cp -aT` instead"),
        f"mv -T /WHERE/IT/IS/member {old_dir}/member",
        f"sync -f {old_dir}",
    ]
