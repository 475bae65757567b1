"""A repair changes a unit's settings wherever the installer has put them, and nothing else."""

import subprocess

import pytest

from runbook.base.shell import load
from runbook.control_plane.supervisors.systemd import scripts

MEMBERS = "a=https://10.0.0.1:2380,b=https://[fd00::2]:2380"
FORMS = {
    "variables": "ETCD_INITIAL_CLUSTER={0}\nETCD_INITIAL_CLUSTER_STATE={1}\nETCD_FORCE_NEW_CLUSTER={2}\n",
    "quoted": 'ETCD_INITIAL_CLUSTER="{0}"\nETCD_INITIAL_CLUSTER_STATE=\'{1}\'\nETCD_FORCE_NEW_CLUSTER="{2}"\n',
    "in the unit": 'Environment="ETCD_INITIAL_CLUSTER={0}" ETCD_INITIAL_CLUSTER_STATE={1} ETCD_FORCE_NEW_CLUSTER={2}\n',
    "flags": "ExecStart=etcd --initial-cluster={0} --initial-cluster-state={1} --force-new-cluster={2} --name=a\n",
    "two words": "ExecStart=etcd \\\n --initial-cluster {0} \\\n --initial-cluster-state {1} \\\n --name a\n",
}
OTHERS = "# ETCD_INITIAL_CLUSTER=old\nETCD_INITIAL_CLUSTER_TOKEN=k8s\n --initial-cluster-token k8s\n"


def edited(text: str, members: str, other_file: str = "/dev/null") -> str:
    script = load(scripts.__file__, "edited") + 'other=$2; own_files() { echo "$other"; }; edited "$1"'
    return subprocess.check_output(["sh", "-c", script, "edit", members, other_file], input=text, text=True)


@pytest.mark.slow
@pytest.mark.parametrize("form", FORMS)
def test_an_edit_changes_only_the_values_of_the_join_settings(form: str) -> None:
    old = ("a=https://10.0.0.1:2380", "new")
    text = OTHERS + FORMS[form].format(*old, "true")
    joins = edited(text, MEMBERS)
    assert joins == edited(joins, MEMBERS) == OTHERS + FORMS[form].format(MEMBERS, "existing", "false")
    assert edited(text, "") == OTHERS + FORMS[form].format(*old, "false")


@pytest.mark.parametrize("value", ["", '="true"'])
def test_force_new_cluster_is_turned_off_in_every_spelling(value: str) -> None:
    assert (
        edited(f"ExecStart=etcd --force-new-cluster{value} \\\n", "") == "ExecStart=etcd --force-new-cluster=false \\\n"
    )


@pytest.mark.parametrize("form", FORMS)
def test_the_same_members_in_another_order_need_no_edit(form: str) -> None:
    text = OTHERS + FORMS[form].format(",".join(reversed(MEMBERS.split(","))), "existing", "false")
    assert edited(text, MEMBERS) == text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("form", "added"),
    [
        ("{1}ETCD_INITIAL_CLUSTER={0}", "ETCD_INITIAL_CLUSTER_STATE=existing\n"),
        ('{1}Environment=A=b "ETCD_INITIAL_CLUSTER={0}"\n', "Environment=ETCD_INITIAL_CLUSTER_STATE=existing\n"),
        ("ExecStart=etcd \\\n {1}--initial-cluster {0} \\\n --name a\n", "--initial-cluster-state=existing "),
    ],
)
def test_a_missing_state_is_added_unless_another_file_has_it(form, added, tmp_path):
    form = OTHERS + "#ETCD_INITIAL_CLUSTER_STATE=new\n" + form
    text = form.format("a=https://a:2380", "")
    joins = edited(text, MEMBERS)
    assert joins == edited(joins, MEMBERS) == form.format(MEMBERS, added)
    assert edited(text, "") == text
    (other := tmp_path / "etcd.env").write_text("ETCD_INITIAL_CLUSTER_STATE=new\n")
    assert edited(text, MEMBERS, str(other)) == form.format(MEMBERS, "")
