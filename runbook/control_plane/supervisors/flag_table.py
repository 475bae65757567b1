"""What runbook knows of etcd's flags, for what etcd cannot be asked.

That is its variables, its configuration file, and its command line if the program is out of reach.
"""

import re
from collections.abc import Callable, Iterable, Iterator

from runbook.hosts.programs.host_config import FALSE_VALUES, Setting

TRUE = frozenset({"1", "t", "T", "TRUE", "true", "True"})
_ETCD_BOOLEANS = """
auto-tls client-cert-auth debug discovery-insecure-skip-tls-verify discovery-insecure-transport
enable-distributed-tracing enable-grpc-gateway enable-log-rotation enable-pprof enable-v2
experimental-compact-hash-check-enabled experimental-enable-distributed-tracing experimental-enable-lease-checkpoint
experimental-enable-lease-checkpoint-persist experimental-initial-corrupt-check experimental-memory-mlock
experimental-peer-skip-client-san-verification experimental-stop-grpc-service-on-defrag
experimental-txn-mode-write-with-shared-buffer force-new-cluster initial-election-tick-advance memory-mlock
peer-auto-tls peer-client-cert-auth peer-skip-client-san-verification pre-vote socket-reuse-address socket-reuse-port
strict-reconfig-check unsafe-no-fsync version
"""
ETCD_BOOLEANS = frozenset(_ETCD_BOOLEANS.split())
"""etcd's boolean flags (3.4 to 3.7): without ``=`` they do not use the next word as their value."""
_ETCD_VALUES = """
advertise-client-urls auth-token auth-token-ttl auto-compaction-mode auto-compaction-retention backend-batch-interval
backend-batch-limit backend-bbolt-freelist-type bcrypt-cost bootstrap-defrag-threshold-megabytes cert-file
cipher-suites client-cert-allowed-hostname client-cert-file client-crl-file client-key-file compact-hash-check-time
compaction-batch-limit compaction-sleep-interval config-file corrupt-check-time cors data-dir discovery
discovery-cacert discovery-cert discovery-dial-timeout discovery-endpoints discovery-fallback discovery-keepalive-time
discovery-keepalive-timeout discovery-key discovery-password discovery-proxy discovery-request-timeout discovery-srv
discovery-srv-name discovery-token discovery-user distributed-tracing-address distributed-tracing-instance-id
distributed-tracing-sampling-rate distributed-tracing-service-name downgrade-check-time election-timeout
experimental-bootstrap-defrag-threshold-megabytes experimental-compact-hash-check-time
experimental-compaction-batch-limit experimental-compaction-sleep-interval experimental-corrupt-check-time
experimental-distributed-tracing-address experimental-distributed-tracing-instance-id
experimental-distributed-tracing-sampling-rate experimental-distributed-tracing-service-name
experimental-downgrade-check-time experimental-enable-v2v3 experimental-snapshot-catchup-entries
experimental-warning-apply-duration experimental-warning-unary-request-duration
experimental-watch-progress-notify-interval feature-gates grpc-keepalive-interval grpc-keepalive-min-time
grpc-keepalive-timeout heartbeat-interval host-whitelist initial-advertise-peer-urls initial-cluster
initial-cluster-state initial-cluster-token key-file listen-client-http-urls listen-client-urls listen-metrics-urls
listen-peer-urls log-format log-level log-outputs log-package-levels log-rotation-config-json logger
max-concurrent-streams max-learners max-request-bytes max-snapshots max-txn-ops max-wals metrics name
peer-cert-allowed-cn peer-cert-allowed-hostname peer-cert-file peer-client-cert-file peer-client-key-file
peer-crl-file peer-key-file peer-trusted-ca-file proxy proxy-dial-timeout proxy-failure-wait proxy-read-timeout
proxy-refresh-interval proxy-write-timeout quota-backend-bytes raft-read-timeout raft-write-timeout
self-signed-cert-validity snapshot-catchup-entries snapshot-count tls-max-version tls-min-version trusted-ca-file
v2-deprecation wal-dir warning-apply-duration warning-unary-request-duration watch-progress-notify-interval
"""
ETCD_VALUES = frozenset(_ETCD_VALUES.split())
"""etcd's other flags, which take a value. For a flag in neither list, the next word decides."""
_ETCD_NUMBERS = """
auth-token-ttl backend-batch-limit bcrypt-cost compaction-batch-limit election-timeout heartbeat-interval
max-concurrent-streams max-learners max-request-bytes max-snapshots max-txn-ops max-wals quota-backend-bytes
self-signed-cert-validity snapshot-catchup-entries snapshot-count
"""
_ETCD_DURATIONS = """
backend-batch-interval compact-hash-check-time compaction-sleep-interval corrupt-check-time downgrade-check-time
grpc-keepalive-interval grpc-keepalive-min-time grpc-keepalive-timeout raft-read-timeout raft-write-timeout
warning-apply-duration warning-unary-request-duration watch-progress-notify-interval
"""
_NUMBER = re.compile(r"(?i)[-+]?(?:0x[0-9a-f_]+|(?:0[ob])?[0-9_]+)")
_DURATION = re.compile(r"[-+]?(?:0|(?:[0-9.]+(?:[nu\u00b5\u03bcm]?s|m|h))+)")
_WITH_A_UNIT = re.compile(r"[0-9.]+ ?(?:[kKMGT]i?B?|m?s)")
_SINCE_3_6 = (
    "bootstrap-defrag-.*|compact.*|(?:corrupt|downgrade)-check-time|discovery-(?!fallback|proxy|srv).*"
    "|(?:enable-)?distributed-tracing.*|experimental-warning-unary-.*|feature-gates|log-format|max-learners"
    "|memory-mlock|peer-skip-.*|snapshot-catchup-entries|warning-.*|watch-progress-.*"
)
_UNTIL_3_4 = "debug|log-package-levels"
_UNTIL_3_5 = f"{_UNTIL_3_4}|enable-v2|experimental-enable-v2v3|proxy.*"
_LACKING_BY_SERIES = {
    "3.4": _SINCE_3_6,
    "3.5": f"{_UNTIL_3_4}|{_SINCE_3_6}",
    "3.6": _UNTIL_3_5,
    "3.7": f"{_UNTIL_3_5}|experimental-.*",
}
"""Patterns for those of the listed flags that a series does not have."""


def _series(version: str) -> str:
    return ".".join(version.split(".")[:2])


def has_flag(version: str, name: str) -> bool:
    """Return True if this etcd has the flag. One of an unknown series may have any flag of 3.5 or later."""
    is_listed = name in ETCD_BOOLEANS or name in ETCD_VALUES
    return is_listed and not re.fullmatch(_LACKING_BY_SERIES.get(_series(version), _UNTIL_3_4), name)


def find_value_error(
    name: str, setting: Setting, *, in_file: bool = False, locate: Callable[[str], str] = str
) -> str | None:
    """Return why etcd certainly cannot parse the value. ``locate`` adds the setting's file to its spelling."""
    flaw = "" if setting.unresolved else _find_value_flaw(name, setting.value, in_file=in_file)
    return f"{locate(setting.spelling)} is {setting.value[:80]!r}, {flaw}" if flaw else None


def _find_value_flaw(name: str, value: str, *, in_file: bool) -> str:
    """Return what is wrong with the value of an etcd flag, or "" if nothing is known to be wrong.

    A value in a configuration file is judged less strictly, because YAML has more ways to write a number.
    """
    if name in ETCD_BOOLEANS and value not in TRUE | FALSE_VALUES:
        return "neither true nor false"
    if "$" in value:
        return ""
    name = name.removeprefix("experimental-")
    is_no_number = _WITH_A_UNIT.fullmatch(value) if in_file else not _NUMBER.fullmatch(value)
    if name in _ETCD_NUMBERS.split() and is_no_number:
        return "which is not a plain number"
    if name in _ETCD_DURATIONS.split() and not in_file and not _DURATION.fullmatch(value):
        return "which is not a duration such as 5s"
    return ""


def describe_doubts(command_line: Iterable[Setting], version: str) -> Iterator[str]:
    """Yield why an etcd of this version may refuse these flags."""
    series = _series(version)
    for flag in command_line:
        name = flag.spelling.lstrip("-")
        series_with_flag = [known for known in _LACKING_BY_SERIES if has_flag(known, name)]
        if not series_with_flag:
            yield f"runbook does not know the flag {flag.spelling}"
        elif series in _LACKING_BY_SERIES and series not in series_with_flag:
            yield f"{flag.spelling} is a flag of other versions than {series}"
        elif error := find_value_error(name, flag):
            yield error
        elif series not in _LACKING_BY_SERIES and len(series_with_flag) < len(_LACKING_BY_SERIES):
            yield f"only some versions of etcd have the flag {flag.spelling}"
