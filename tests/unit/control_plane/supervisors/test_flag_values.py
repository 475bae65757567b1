"""The table of etcd's flags agrees with etcd, and only what a series reads is judged."""

import subprocess

import pytest

from runbook.control_plane.supervisors import access, flag_table
from runbook.control_plane.supervisors.flags import Word, parse_etcd_settings
from runbook.hosts.programs.host_config import MemberConfig, Setting
from runbook.lab import toolchain
from tests.support.healthy_cluster import sample

FLAGS = (
    *(f"--quota-backend-bytes={value}" for value in ("8Gi", "8e9", "", "-1", "0x5000", "8_000", "8589934592")),
    *(f"--heartbeat-interval={value}" for value in ("100ms", "100")),
    *(f"--grpc-keepalive-timeout={value}" for value in ("20", "1d", "0", "1m30s", "1.5h", "10us")),
    *(f"--experimental-corrupt-check-time={value}" for value in ("5", "5m")),
)


def doubts(flag, version):
    return list(flag_table.describe_doubts(parse_etcd_settings([Word(flag)], {}).command_line, version))


@pytest.mark.slow
def test_etcd_refuses_the_same_values():
    etcd = toolchain.ensure().programs["etcd"]
    for flag in FLAGS:
        is_refused = subprocess.run([etcd, "--version", flag], capture_output=True).returncode != 0
        assert bool(doubts(flag, "3.5.16")) == is_refused, flag


@pytest.mark.parametrize("version", ["3.5.16", "3.6.16"])
def test_the_table_has_the_flags_of_each_series(version):
    for name, _, *versions in map(str.split, sample("etcd-flags.txt").splitlines()):
        assert flag_table.has_flag(version, name) == (version in versions), name


@pytest.mark.parametrize(
    ("flag", "version", "is_doubted"),
    [
        ("--feature-gates=A=true", "3.5.24-0", True),
        ("--feature-gates=A=true", "3.6.5-0", False),
        ("--feature-gates=A=true", "", True),
        ("--experimental-initial-corrupt-check", "3.6.5-0", False),
        ("--experimental-initial-corrupt-check", "3.7.0-0", True),
        ("--snapshot-count=5", "", False),
        ("--snapshot-cuont=5", "3.6.5", True),
    ],
)
def test_a_doubtful_flag_is_named_in_the_warning(flag, version, is_doubted):
    assert [flag.partition("=")[0] in doubt for doubt in doubts(flag, version)] == [True] * is_doubted


@pytest.mark.parametrize(("value", "faults"), [("8Gi", 1), ("8589934592", 0)])
def test_values_in_variables_and_configuration_files_are_validated_too(value, faults):
    assert len(parse_etcd_settings([], {"ETCD_QUOTA_BACKEND_BYTES": Word(value)}).faults) == faults
    assert (
        len(parse_etcd_settings([Word("--config-file=/e.yml")], {}, f"quota-backend-bytes: {value}").faults) == faults
    )


@pytest.mark.parametrize(
    ("name", "version", "is_read"),
    [
        ("ca-file", "3.5.16", False),
        ("debug", "3.5.16", False),
        ("debug", "", False),
        ("enable-v2", "3.5.16", True),
        ("enable-v2", "3.6.5", False),
        ("max-learners", "3.5.16", False),
        ("experimental-initial-corrupt-check", "3.7.1", False),
        ("force-new-cluster", "", True),
    ],
)
def test_only_what_the_series_reads_is_judged(name, version, is_read):
    variable = f"ETCD_{name.upper().replace('-', '_')}"
    of_variable = parse_etcd_settings([], {variable: Word("5k")}, version=version)
    of_file = parse_etcd_settings([Word("--config-file=/e.yml")], {}, f"{name}: 5k", version)
    for settings in (of_variable, of_file):
        assert (name in settings.by_name, bool(settings.faults)) == (is_read, is_read)


@pytest.mark.parametrize(("word", "is_refusal"), [(Word("true"), True), (Word("$(MORE)", "$(MORE)"), False)])
def test_a_word_that_may_hide_a_flag_is_a_fault_but_not_a_refusal(word, is_refusal):
    settings = parse_etcd_settings([Word("--pre-vote"), word], {})
    (fault,) = settings.faults
    assert (fault in settings.refusals) == is_refusal


def test_an_unknown_flag_hides_no_other():
    settings = parse_etcd_settings([Word("--brand-new"), Word("--force-new-cluster")], {})
    assert (settings.by_name["force-new-cluster"].value, settings.faults) == ("true", ())


@pytest.mark.parametrize("output", ["/log/a b", "file:///log/a%20b", "file://localhost/log/a b", "FILE:/log/a b"])
def test_a_log_may_be_a_url(output):
    outputs = Setting(f"stderr,{output},file:///dev/stdout", "ETCD_LOG_OUTPUTS")
    question = access.access_question(MemberConfig(origin="etcd.service", settings={"log-outputs": outputs}))
    assert question.argv[-3:] == ("output", "/", "/log/a b")
