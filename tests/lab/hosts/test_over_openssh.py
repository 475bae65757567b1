"""The tests with lost connections, and those of sessions and uploads, once more over the system's ssh."""

import pytest

from tests.lab.hosts import ssh_bench
from tests.lab.hosts.test_changing_commands import *  # noqa: F403 - pytest collects them here too
from tests.lab.hosts.test_connecting import (  # noqa: F401
    test_a_connection_that_breaks_is_asked_once_more,
    test_a_host_whose_sshd_hangs_is_given_up,
    test_a_link_that_dies_is_noticed_in_seconds_and_what_was_answered_counts,
    test_a_login_shell_that_talks_and_one_that_is_none,
    test_a_script_that_is_killed_is_no_silence,
    test_a_server_that_is_too_busy_is_tried_again,
    test_a_shell_that_is_frozen_is_replaced_and_nothing_gets_lost,
    test_ctrl_c_is_heard_at_once_and_leaves_the_command_running,
    test_nobody_answers_nobody_listens_no_such_name,
    test_one_dead_host_hides_nothing_of_the_others,
    test_sudo_that_wants_a_password_is_named,
    test_the_next_script_finds_its_shell_there_and_a_dead_one_is_replaced,
    test_the_users_ssh_config_leads_the_way,
    test_through_a_jump_host_with_strict_keys_at_each,
    test_what_may_still_print_shares_no_shell_with_what_comes_next,
)
from tests.lab.hosts.test_uploads import (  # noqa: F401
    test_a_connection_cut_in_the_middle_is_made_again_and_the_file_comes,
    test_a_full_disk_is_named_and_leaves_nothing,
    test_a_pulled_cable_leaves_only_a_part_and_a_free_host,
    test_from_one_nodes_disk_to_another_and_to_itself,
    test_small_ones_to_all_hosts_as_any_user,
)
from tests.support import lab_uploads
from tests.support.known_hosts_file import hosts_file  # noqa: F401

pytestmark = [pytest.mark.lab, pytest.mark.long]
TRANSPORT = "openssh"
bench, quiet_lab, large = ssh_bench.bench, ssh_bench.quiet_lab, lab_uploads.large


@pytest.fixture
def way() -> str:
    """Large files go through the connection that is open."""
    return "ssh"
