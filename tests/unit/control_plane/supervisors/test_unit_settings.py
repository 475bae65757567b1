"""etcd's settings as systemd and etcd resolve them from a unit."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from runbook.control_plane.supervisors.systemd import host_config, unit
from tests.support.units import DEBIAN, FakeUnit, kubespray, with_flags
from tests.unit.control_plane.supervisors.unit_texts import CASES, Case

MEMBER = kubespray("etcd1", "10.0.1.10")


@pytest.mark.parametrize("case", CASES.values(), ids=CASES.keys())
def test_a_unit_is_parsed_into_the_command_that_systemd_starts(case: Case) -> None:
    start = FakeUnit(case.files).parsed().start
    assert (case.of(start), start.faults) == (case.expected, ())


def test_debians_package_relies_on_defaults() -> None:
    member = host_config.member_config(FakeUnit({"/lib/systemd/system/etcd.service": DEBIAN}).parsed())
    assert (member.name, member.data_dir, member.user) == ("cp1.example", "/var/lib/etcd/default", 105)
    assert (member.client_urls, member.version, member.unclear) == (("http://localhost:2379",), "3.5.24", ())


def test_the_default_data_directory_is_in_the_working_directory() -> None:
    etcd = with_flags("etcd", "--name controller", "--wal-dir=").changed("]\n", "]\nWorkingDirectory=/srv/\n")
    member = host_config.member_config(etcd.parsed())
    assert (member.data_dir, member.wal_dir) == ("/srv/controller.etcd", "")


def test_a_configuration_file_overrides_flags_and_variables() -> None:
    etcd = MEMBER.changed("bin/etcd", "bin/etcd --name flag --config-file /etc/etcd.yml")
    assert "cannot be read" in host_config.member_config(etcd.parsed()).unclear[0]
    member = host_config.member_config(
        replace(etcd, files={**etcd.files, "/etc/etcd.yml": "name: n\ndata-dir: /d\n"}).parsed()
    )
    assert (member.name, member.data_dir, member.config_file, member.unclear) == ("n", "/d", "/etc/etcd.yml", ())


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ("bin/etcd", "bin/etcd --name=other", "both --name and the variable ETCD_NAME"),
        ("bin/etcd", "bin/etcd --wal-dir=%h/wal", "%h, which only systemd can resolve"),
        ("bin/etcd", "bin/etcd --a='b", "has no end"),
        ("ETCD_NAME", "# old \\\nETCD_NAME", "ends with a backslash"),
        ("User=root", "BindPaths=/srv:/var/lib/etcd", "other files than the host"),
        ("User=root", "Environment=ETCD_DISCOVERY_SRV=example.org", "discovery service"),
    ],
)
def test_an_ambiguous_setting_is_reported_as_unclear(old: str, new: str, said: str) -> None:
    assert said in "; ".join(host_config.member_config(MEMBER.changed(old, new).parsed()).unclear)


def test_files_that_were_edited_since_the_start_are_noticed() -> None:
    running = dict(line.split("=", 1) for line in MEMBER.files["/etc/etcd.env"].splitlines())
    assert not host_config.member_config(replace(MEMBER, running=running).parsed()).unclear
    moved = replace(MEMBER.changed("/var/lib/etcd", "/srv/etcd"), running=running)
    assert host_config.member_config(moved.parsed()).unclear == (
        "--data-dir is /var/lib/etcd in the running etcd, but /srv/etcd at its next start",
    )


def test_an_etcd_that_a_unit_runs_in_docker_is_recognised() -> None:
    assert not host_config.describe_other_program(MEMBER.parsed(), "etcd")
    docker = replace(MEMBER, script="#!/bin/bash\n/usr/bin/docker run \\\n --restart=on-failure:5 etcd\n")
    assert "in a container of docker" in host_config.describe_other_program(docker.parsed(), "etcd")


def behind_shell(text: str):
    return MEMBER.changed("/usr/local/bin/etcd", f"/bin/bash {text}").parsed()


@pytest.mark.parametrize(
    ("text", "data"),
    [
        ("-c /usr/bin/etcd", "/var/lib/etcd"),
        ('-c "GOMAXPROCS=$(nproc) /usr/bin/etcd"', "/var/lib/etcd"),
        ("-ec 'ulimit -n 65536 && exec etcd $OPTS >> /var/log/etcd.log 2>&1'", "/var/lib/etcd"),
        ("-c 'export D=/srv; env ETCD_DATA_DIR=$D/etcd etcd'", "/srv/etcd"),
    ],
)
def test_the_settings_of_an_etcd_behind_a_shell_are_read(text: str, data: str) -> None:
    member = host_config.member_config(behind_shell(text))
    assert (member.runs_program_directly, member.data_dir, member.unclear) == (True, data, ())


def test_a_shell_takes_flags_from_variables() -> None:
    started = behind_shell(r'-c "etcd --wal-dir=\"${ETCD_DATA_DIR}/w l\" --log-outputs $$ETCD_DATA_DIR/log"').start
    assert [word.text for word in started.arguments] == [
        "--wal-dir=/var/lib/etcd/w l",
        "--log-outputs",
        "/var/lib/etcd/log",
    ]


@pytest.mark.parametrize(
    "text",
    [
        "/opt/etcd.sh",
        "-lc etcd",
        "-c '. /etc/default/etcd; etcd'",
        "-c 'rm -r /var/lib/etcd/member; etcd'",
        "-c 'etcd &'",
        "-c 'etcd || etcd --force-new-cluster'",
        "-c 'etcd $(cat /etc/flags)'",
        "-c 'docker run etcd'",
    ],
)
def test_a_shell_that_may_do_more_is_refused(text: str) -> None:
    assert host_config.describe_other_program(behind_shell(text), "etcd")


@pytest.mark.parametrize(
    "text", ["-c 'etcd --wal-dir=$(pwd)/wal'", "-c 'ETCD_NAME=$HOSTNAME etcd'", "-c etcd\nKillMode=process"]
)
def test_a_value_that_only_the_shell_can_compute_is_reported_as_unclear(text: str) -> None:
    assert host_config.member_config(behind_shell(text)).unclear


@given(st.text(" \\\"'#;&>=$(){}`aE", max_size=30))
def test_no_text_of_a_shell_breaks_the_reader(text: str) -> None:
    assert host_config.member_config(behind_shell(f"-c 'etcd {text}'")).unit == "etcd.service"


def test_an_answer_that_is_cut_off_has_no_unit() -> None:
    assert not unit.parse_units(MEMBER.answer().rpartition("unit-end")[0])


@given(st.text(" \t\n\r\\\"'#;=$%{}aE_", max_size=40), st.sampled_from(["ETCD_NAME", "bin/etcd", "User=root"]))
def test_no_text_breaks_the_reader(text: str, where: str) -> None:
    assert host_config.member_config(MEMBER.changed(where, f"{where} {text}").parsed()).unit == "etcd.service"
