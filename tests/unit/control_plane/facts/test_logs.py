"""From the logs of services and of the kubelet to their causes."""

import json
from dataclasses import replace

import pytest

from runbook.base.untrusted import Untrusted
from runbook.control_plane.facts import exits, logs, subjects
from runbook.control_plane.facts.analyzing import analyze
from runbook.control_plane.facts.cause import LogKind
from runbook.control_plane.facts.causes.exits import FLAG_INVALID
from runbook.control_plane.facts.collectors.kubelet import parse_complaints, parse_daemon
from runbook.control_plane.supervisors.static_pods.observer import parse_exit
from runbook.control_plane.supervisors.systemd import state
from runbook.plan.step import Result
from tests.support.survey_cases import facts_of

FAILED = 'E0409 14:03:00.000000       7 run.go:72] "command failed" err="{}"'.format


def ended(code, *log, **status):
    return parse_exit(Untrusted({"exitCode": code, **status}, "status"), "\n".join([*log, ""]))


def entry(level, msg, error=""):
    return json.dumps({"level": level, "msg": msg, "error": error}, separators=(",", ":"))


@pytest.mark.parametrize(
    ("last", "cause"),
    [
        (ended(137), None),
        (ended(1, FAILED("finished without leader elect")), None),
        (ended(2, finishedAt="1970-01-01T01:00:00.123456789Z"), None),
        (ended(255, entry("warn", "failed to reach the peer URL", "x509: certificate has expired")), None),
        (ended(137, reason="OOMKilled"), "out-of-memory"),
        (ended(2, entry("panic", "failed to open database", "invalid database")), "database-damaged"),
        (ended(2, entry("panic", "failed to open database", "open db: permission denied")), "permission-denied"),
        (ended(1, entry("fatal", "failed to repair WAL", "no space left on device")), "no-space"),
        (ended(2, "panic: freepages: failed to get all reachable pages (page 7: out of bounds)"), "database-damaged"),
        (ended(2, "panic: tocommit(41) is out of range [lastIndex(0)]. Was the raft log corrupted?"), "log-damaged"),
        (ended(1, entry("fatal", "discovery failed", "member 5a has already been bootstrapped")), "cannot-join"),
        (
            ended(0, entry("warn", "error", "the member has been permanently removed from the cluster")),
            "member-removed",
        ),
        (ended(1, entry("warn", "failed to read a snap file", "snap: crc mismatch")), "unknown"),
        (ended(1, entry("warn", "slow", "crc mismatch"), entry("fatal", "something new")), "unknown"),
        (ended(1, 'E0409 14:03:00.000000 1 controllermanager.go:302] "leaderelection lost"'), "dependency-was-down"),
        (ended(1, "Error: unknown flag: --oops", "Usage:"), "flag-invalid"),
        (ended(1, FAILED(r"enable-admission-plugins plugin \"Oops\" is unknown")), "flag-invalid"),
        (ended(1, FAILED("stat /etc/kubernetes/scheduler.conf: no such file or directory")), "file-missing"),
        (ended(1, FAILED("loading audit policy file: failed decoding")), "config-invalid"),
        (
            ended(128, reason="StartError", message='exec: "etdc": executable file not found in $PATH'),
            "program-missing",
        ),
        (ended(137, 'E0409 14:03:00.0 1 log.go:32] "failed" err="no such file or directory"'), None),
    ],
)
def test_the_cause_of_an_exit_is_found_in_the_last_log_lines(last, cause):
    found = exits.find_exit_cause(last)
    assert (found and found.cause.id) == cause


def test_a_flood_of_one_error_displaces_no_other():
    flood = (f"E0409 14:03:00.0 1 status.go:71] request {n} timed out" for n in range(50))
    last = ended(137, 'E0409 14:03:00.0 1 sky.go:1] "No moon" event="&Event{ObjectMeta:{}}"', *flood)
    assert logs.quote_decisive_line(last.log) == '"No moon"'


@pytest.mark.parametrize(
    "line",
    [
        "warn: found invalid file under data directory (filename .run-1.restored, data-dir /var/lib/etcd)",
        'Resetting endpoints for master service "kubernetes" to [10.0.1.10 10.0.1.11]',
        "warn: ignoring common name in gRPC-gateway proxy request (common-name m3, user-name m3, revision 1)",
    ],
)
def test_a_warning_that_healthy_services_log_is_not_quoted_as_a_cause(line):
    assert logs.quote_decisive_line([line]) == ""


def test_last_words_that_bypass_the_logger_count_for_more_than_an_earlier_error():
    last = ended(1, "E0409 14:03:00.0 1 status.go:71] a request timed out", "cannot start: no moon")
    assert exits.find_exit_cause(last).line == "cannot start: no moon"


def test_a_quote_is_short_masked_and_keeps_the_cause():
    line = FAILED(f"https://root:hunter22@proxy \x1b[2J{'wrapped: ' * 60}unknown flag: --oops{' and more' * 40}")
    quote = exits.find_exit_cause(ended(1, line)).line
    assert "unknown flag: --oops" in quote
    assert len(quote) < logs.MAX_QUOTE_LENGTH + 5
    assert quote.isprintable()
    assert "hunter22" not in quote


@pytest.mark.parametrize(
    ("error", "cause"),
    [
        ("failed to run Kubelet: running with swap on is not supported", "swap-on"),
        ("failed to validate kubelet configuration, error: not run on a host using cgroup v1", "cgroup-v1"),
        ("failed to parse kubelet flag: unknown flag: --pod-infra-container-image", "kubelet-flag"),
        ("failed to load kubelet config file, path: /config.yaml, error: no such file or directory", "kubelet-config"),
        ("validate service connection: unknown service runtime.v1.RuntimeService", "runtime-without-cri"),
    ],
)
def test_the_cause_of_a_crash_is_found_although_the_kubelet_is_active_again(error, cause):
    said = f"LoadState=loaded\nActiveState=active\nExecMainStatus=0\nProcess=\n----\n{FAILED(error)}\nUsage:\n"
    daemon = parse_daemon("kubelet.service", Result(0, said))
    assert not daemon.is_active
    assert logs.find_innermost(daemon.last_words[-1:], LogKind.DAEMON).cause.id == cause


def test_a_unit_that_systemd_has_restarted_meanwhile_was_not_stopped_from_outside():
    said = "MainPID=8\nNRestarts=3\nExecMainStatus=0\nProcess=\n----\nflag provided but not defined: -oops\n"
    assert exits.find_exit_cause(state.parse_state("etcd.service", Result(0, said)).exit).cause is FLAG_INVALID


def test_a_complaint_has_its_service_and_its_age_across_the_new_year():
    lines = [
        'file.go:1] "Could not process manifest file" err="x" path="/etc/kubernetes/manifests/etcd.yaml"',
        'file.go:1] "Could not process manifest file" err="x" path="/etc/kubernetes/manifests/etcd.yaml.bak"',
        'pod_workers.go:1] "Error syncing pod, skipping" err="x" pod="kube-system/kube-scheduler-m1"',
        'kubelet.go:1] "Failed creating a mirror pod" err="x" pod="kube-system/kube-scheduler-m1"',
    ]
    found = parse_complaints("0101 00:00:05\n" + "".join(f"E1231 23:59:55.000000 7 {line}\n" for line in lines))
    assert [(one.service, one.ago) for one in found] == [("etcd", 10), ("", 10), ("kube-scheduler", 10), ("", 10)]


LINE = "sda1 is out of moonlight"
_STOPPED = {"running": False, "age": None}


@pytest.mark.parametrize(
    ("log", "host"),
    [
        (LogKind.SERVICE, {"services": {"services": {"kube-scheduler": _STOPPED | {"exit": {"fatal": [LINE]}}}}}),
        (LogKind.DAEMON, {"kubelet": {"daemon": {"state": "failed", "failure": "exit code 1", "last_words": [LINE]}}}),
        (LogKind.KERNEL, {"machine": {"kernel_log": [LINE]}}),
        *(
            (
                log,
                {
                    "services": {"services": {"kube-scheduler": _STOPPED}},
                    "kubelet": {"complaints": [{"line": LINE, "service": service}]},
                },
            )
            for log, service in ((LogKind.POD, "kube-scheduler"), (LogKind.KUBELET, ""))
        ),
    ],
)
def test_a_cause_in_a_log_is_one_row_and_nothing_else(log, host, monkeypatch):
    row = replace(FLAG_INVALID, id="no-moon", pattern="out of moonlight", found_in=(log,), remedy="wait for the night")
    rows = {**subjects.catalogue(), row.id: row}
    monkeypatch.setattr(subjects, "catalogue", lambda: rows)
    problems = analyze(facts_of({"hosts": {"m2": host}}), subjects.analyzers()).problems
    (found,) = (one for one in problems if one.cause is row)
    assert (found.host, LINE in found.evidence, row.remedy in found.remedy) == ("m2", True, True)
