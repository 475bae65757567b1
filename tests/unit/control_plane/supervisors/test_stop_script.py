"""Stopping static pods, with the real ``sh`` and a crictl that answers as a runtime would: when is a pod gone?"""

import os
import re
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest

from runbook.control_plane.supervisors.static_pods import scripts as pod_scripts
from tests.support.golden import golden

pytestmark = pytest.mark.slow

CRICTL = r"""#!/bin/sh
# `pods`, `ps` and `dead` beside this file have one line for each item: its id and its labels.
# $AT/after runs after each listing of pods, $AT/on-stop and $AT/on-stopp when something is told to stop.
AT=${0%/*}
echo "$*" >> "$AT/log"
verb=$1
shift
case $verb in
  rm) exit 0 ;;
  stop | stopp)
    [ ! -e "$AT/on-$verb" ] || . "$AT/on-$verb"
    echo "rpc error: code = NotFound" >&2
    exit 1 ;;
esac
[ ! -e "$AT/silent" ] || { echo "connect: no such file or directory" >&2; exit 1; }
labels=
json=
state=
none=yes
while [ $# -gt 0 ]; do
  case $1 in
    --label) labels="$labels $2"; shift ;;
    --state) [ "$2" != exited ] || verb=dead; state=$2; shift ;;
    -o) json=yes; shift ;;
  esac
  shift
done
while read -r id rest; do
  case $state.$id in ready.stopped-*) continue ;; esac
  for label in $labels; do
    case " $rest " in *" $label "*) ;; *) continue 2 ;; esac
  done
  none=
  if [ -z "$json" ]; then echo "$id"; continue; fi
  for pair in $rest; do echo "  \"${pair%%=*}\":$SPACE \"${pair#*=}\","; done
done < "$AT/$verb"
if [ -n "$json" ] && [ -n "$none" ]; then
  if [ "$verb" = pods ]; then key=items; else key=containers; fi
  printf '{\n  "%s": %s\n}\n' "$key" "$EMPTY"
fi
if [ "$verb" = pods ] && [ -n "$json" ] && [ -e "$AT/after" ]; then . "$AT/after"; fi
exit 0
"""
SS = r"""#!/bin/sh
cat "${0%/*}/ports"
"""
SLEEP = r"""#!/bin/sh
# The host's clock moves only here, so a busy machine changes nothing.
AT=${0%/*}
[ "$1" = 0.2 ] || exit 1
read -r now < "$AT/uptime"
now=$(( ${now%.*} * 10 + ${now#*.} + 2 ))
echo "$(( now / 10 )).$(( now % 10 ))" > "$AT/uptime"
"""
SYSTEMCTL = r"""#!/bin/sh
AT=${0%/*}
echo "$* with manifests:" $(ls "$AT/manifests") >> "$AT/log"
[ ! -e "$AT/on-$1" ] || . "$AT/on-$1"
"""
BOOTED = 1000
"""The host's uptime when a test begins."""
NAMES = {"etcd": "0a1b", "kube-apiserver": "0a2b", "kube-scheduler": "0a3b"}
SPACE = "io.kubernetes.pod.namespace=kube-system"
OTHERS = (
    "b1 component=etcd tier=backup io.kubernetes.pod.namespace=kube-system\n"
    "b2 component=etcd tier=control-plane io.kubernetes.pod.namespace=monitoring\n"
    "b3 component=etcd-backup tier=control-plane io.kubernetes.pod.namespace=kube-system\n"
    "c1 io.kubernetes.container.name=etcd io.kubernetes.pod.namespace=monitoring\n"
    "c2 io.kubernetes.container.name=etcd-exporter io.kubernetes.pod.namespace=kube-system\n"
)
NEW_KUBELET = "try-restart kubelet with manifests:"
"""The kubelet is restarted while its directory is empty."""
API = "kube-apiserver/6443"


def pod(name: str) -> str:
    return f"box-{name} component={name} tier=control-plane {SPACE}\n"


def container(name: str) -> str:
    return f"{NAMES[name]} io.kubernetes.container.name={name} {SPACE}\n"


@dataclass
class Runtime:
    """A host whose runtime has these sandboxes and containers, and whose ports are these."""

    place: Path
    space: str = ""
    """More space after a key: crictl prints one space or two."""
    empty: str = "[]"
    """How crictl prints an empty list."""

    def has(self, pods: str = "", ps: str = "", dead: str = "", ports: tuple[int, ...] = ()) -> None:
        for name, text in (("dead", dead), ("pods", pods), ("ps", ps)):
            (self.place / name).write_text(text + OTHERS)
        (self.place / "ports").write_text("".join(f"LISTEN 0 4096 *:{port} *:*\n" for port in ports))

    def when(self, event: str, script: str) -> None:
        """``after`` each listing of pods, ``on-stop``, ``on-stopp``."""
        (self.place / event).write_text(script + "\n")

    def flags(self, *words: str) -> None:
        """The arguments of the API server's process."""
        (self.place / "cmdline").write_text("\0".join(("kube-apiserver", *words, "")))

    def obeys(self) -> None:
        """The runtime ends what it is told to end; a sandbox stays until it is stopped itself."""
        ends = 'for id; do sed -i "/^$id /d" "$AT/{}"; done; exit 0'
        self.when("on-stop", ends.format("ps"))
        self.when("on-stopp", ends.format("pods"))

    def stop(self, *words: str, limit: int = 60) -> subprocess.CompletedProcess[str]:
        path = f"{self.place}:{os.environ['PATH']}"
        words = words or ("etcd",)
        given = [str(self.place / "manifests"), str(self.place / "saved"), str(limit), *words]
        logs = pod_scripts.KEEP_LOGS.replace("/var/log/pods", str(self.place / "pods.d"))
        wait = pod_scripts.AWAIT_STOPPED.replace("/proc/uptime", str(self.place / "uptime"))
        wait = wait.replace("/proc/[0-9]*/cmdline", str(self.place / "cmdline"))
        end = pod_scripts.END_PODS.replace("/proc/uptime", str(self.place / "uptime"))
        parts = [logs, pod_scripts.PARK, wait, end, pod_scripts.REMOVE_EXITED]
        argv = ["sh", "-c", pod_scripts.STOP, "runbook", *parts, *given]
        env = {"PATH": path, "SPACE": self.space, "EMPTY": self.empty}
        return subprocess.run(argv, env=env, capture_output=True, text=True, timeout=240, check=False)

    def asked(self, verb: str) -> list[str]:
        log = self.place / "log"
        lines = log.read_text().splitlines() if log.exists() else []
        return [line for line in lines if line.split()[0] == verb and "--state exited" not in line]

    @property
    def waited(self) -> float:
        """The seconds that have passed on the host."""
        return round(float((self.place / "uptime").read_text()) - BOOTED, 1)

    @property
    def refused(self) -> bool:
        """Whether it is noted that the kubelet does not stop pods."""
        return (self.place / "kubelet-refuses").exists()


@pytest.fixture
def runtime(tmp_path: Path) -> Runtime:
    for name, text in (("crictl", CRICTL), ("ss", SS), ("systemctl", SYSTEMCTL), ("sleep", SLEEP)):
        stub = tmp_path / name
        stub.write_text(text)
        stub.chmod(0o755)
    (tmp_path / "uptime").write_text(f"{BOOTED}.0\n")
    (tmp_path / "manifests").mkdir()
    (tmp_path / "saved").mkdir()
    found = Runtime(tmp_path)
    found.has()
    return found


def put(runtime: Runtime, place: str, name: str, text: str = "kind: Pod") -> Path:
    path = runtime.place / place / f"{name}.yaml"
    path.write_text(text)
    return path


def test_a_pod_that_is_not_there_counts_as_stopped_without_a_wait(runtime: Runtime) -> None:
    manifest = put(runtime, "manifests", "etcd")
    put(runtime, "saved", "etcd")
    runtime.has(pod("etcd"), container("etcd"))
    runtime.when("after", ': > "$AT/pods"; : > "$AT/ps"')
    done = runtime.stop("etcd", API, "kube-scheduler/10259")
    assert (done.returncode, done.stderr) == (0, "")
    assert not manifest.exists()
    listings = [line for line in (*runtime.asked("pods"), *runtime.asked("ps")) if "json" in line]
    assert len(listings) == 5, "four of pods, one of containers, each for all names"


@pytest.mark.parametrize("empty", ["[]", "[\n  ]"], ids=["crictl 1.34", "crictl 1.30"])
def test_an_empty_list_means_that_no_pod_is_left(runtime: Runtime, empty: str) -> None:
    """Crictl 1.30 prints the brackets on two lines. Etcd is the last pod of the control plane that goes."""
    for file in ("pods", "ps", "dead"):
        (runtime.place / file).write_text("")
    runtime.empty = empty
    done = runtime.stop("etcd", API, limit=3)
    assert (done.returncode, done.stderr) == (0, "")


def test_a_shutdown_delay_that_is_given_twice_is_waited_for(runtime: Runtime) -> None:
    runtime.flags("--shutdown-delay-duration=08s", "--shutdown-delay-duration=02s")
    runtime.has(pod("kube-apiserver"), container("kube-apiserver"), ports=(6443,))
    runtime.obeys()
    done = runtime.stop(API)
    assert done.returncode == 0, done.stderr
    assert 7 <= runtime.waited < 8, "5 s and the delay"


def test_refused_pods_are_removed_together(runtime: Runtime) -> None:
    names = ("kube-apiserver", "kube-scheduler", "kube-controller-manager")
    runtime.has("".join(map(pod, names)))
    runtime.obeys()
    assert runtime.stop(API, "kube-scheduler/10259", "kube-controller-manager/10257").returncode == 0
    assert runtime.asked("stopp") == ["stopp box-kube-apiserver box-kube-scheduler box-kube-controller-manager"]
    assert runtime.waited < 6, "5 s for the kubelet, and not 5 s for each"


def test_no_manifest_is_removed_unless_each_has_an_equal_saved_copy(runtime: Runtime) -> None:
    first, second = put(runtime, "manifests", "etcd"), put(runtime, "manifests", "kube-scheduler")
    put(runtime, "saved", "etcd")
    assert runtime.stop("etcd", "kube-scheduler/10259").returncode != 0
    put(runtime, "saved", "kube-scheduler", "kind: Other")
    assert runtime.stop("etcd", "kube-scheduler/10259").returncode != 0
    assert first.exists()
    assert second.exists()
    assert not runtime.asked("try-restart")


GOES = 'echo x >> "$AT/count"; [ "$(grep -c x "$AT/count")" -lt 5 ] || : > "$AT/{}"'


@pytest.mark.parametrize("space", ["", " "], ids=["one space", "two spaces"])
def test_a_pod_in_a_crash_loop_counts_as_stopped_only_once_its_sandbox_is_gone(runtime: Runtime, space: str) -> None:
    """No container runs; the sandbox is ready until the kubelet has seen that the manifest is gone."""
    runtime.space = space
    runtime.has(pods=pod("etcd"))
    runtime.when("after", GOES.format("pods"))
    done = runtime.stop()
    assert (done.returncode, done.stderr) == (0, "")
    assert len([line for line in runtime.asked("pods") if "json" in line]) == 6
    assert not runtime.asked("stop")
    assert not runtime.asked("stopp")


def test_a_container_may_outlive_its_sandbox(runtime: Runtime) -> None:
    runtime.has(ps=container("etcd"), ports=(2379,))
    runtime.when("after", GOES.format("ps"))
    assert runtime.stop().returncode == 0
    assert not runtime.asked("stop")


def test_exited_containers_are_removed_too(runtime: Runtime) -> None:
    """The kubelet would read off it how long the next one has to wait."""
    runtime.has(dead=container("etcd").replace("0a1b", "d1") + container("etcd").replace("0a1b", "d2"))
    assert runtime.stop().returncode == 0
    assert runtime.asked("rm") == ["rm d1", "rm d2"]


def test_an_api_server_is_stopped_as_soon_as_its_port_is_closed(runtime: Runtime) -> None:
    """It keeps open watches for 30 s more. The kubelet, which began it, stops the sandbox."""
    runtime.has(pod("kube-apiserver"), container("kube-apiserver"), ports=(6443,))
    runtime.when("after", 'echo x >> "$AT/count"; [ "$(grep -c x "$AT/count")" -lt 5 ] || : > "$AT/ports"')
    runtime.when("on-stop", ': > "$AT/ps"; : > "$AT/pods"; exit 0')
    done = runtime.stop(API)
    assert (done.returncode, done.stderr) == (0, "")
    assert runtime.asked("stop") == ["stop --timeout 0 0a2b"]
    assert runtime.waited < 1
    assert not runtime.refused


def test_an_api_server_with_a_shutdown_delay_is_waited_for_while_its_port_is_open(runtime: Runtime) -> None:
    runtime.flags("--shutdown-delay-duration=8s")
    runtime.has(pod("kube-apiserver"), container("kube-apiserver"), ports=(6443,))
    runtime.when("after", f'[ "$(cut -d. -f1 "$AT/uptime")" -lt {BOOTED + 8} ] || : > "$AT/ports"')
    runtime.when("on-stop", ': > "$AT/ps"; : > "$AT/pods"; exit 0')
    assert runtime.stop(API).returncode == 0
    assert runtime.waited >= 7, "longer than a kubelet is waited for"
    assert runtime.asked("stop") == ["stop --timeout 0 0a2b"]


def test_an_api_server_that_was_not_ready_is_ended_at_once(runtime: Runtime) -> None:
    runtime.flags("--shutdown-delay-duration=300s")
    runtime.has(pod("kube-apiserver"), container("kube-apiserver"), ports=(6443,))
    runtime.when("on-stop", ': > "$AT/ps"; : > "$AT/pods"; exit 0')
    (runtime.place / "api-unready").touch()
    done = runtime.stop(API)
    assert (done.returncode, done.stderr, runtime.asked("stop")) == (0, "", ["stop --timeout 0 0a2b"])


def test_a_shutdown_delay_above_the_time_limit_ends_with_the_limit(runtime: Runtime) -> None:
    runtime.flags("--shutdown-delay-duration=300s")
    runtime.has(pod("kube-apiserver"), container("kube-apiserver"), ports=(6443,))
    runtime.obeys()
    done = runtime.stop(API, limit=7)
    assert (done.returncode, runtime.asked("stop")) == (0, ["stop --timeout 1 0a2b"]), done.stderr
    golden(done.stderr.splitlines()[-1])


@pytest.mark.parametrize("marker", ["kubelet-refuses", "etcd-unseen"])
def test_an_unfinished_watch_of_an_earlier_release_is_replaced_by_the_proof(runtime: Runtime, marker: str) -> None:
    (runtime.place / marker).write_text("995\n")
    assert runtime.stop().returncode == runtime.stop().returncode == 0
    assert runtime.asked("try-restart") == [NEW_KUBELET]


def test_etcd_gets_its_whole_grace_although_its_ports_are_closed(runtime: Runtime) -> None:
    runtime.has(pod("etcd"), container("etcd"))
    runtime.obeys()
    done = runtime.stop()
    assert done.returncode == 0
    assert runtime.asked("stop") == ["stop --timeout 30 0a1b"]
    assert runtime.asked("stopp") == ["stopp box-etcd"]
    golden(done.stderr.splitlines()[-1])
    assert runtime.waited >= 9, "5 s for the kubelet to begin, 5 s for it to end the sandbox"


@pytest.mark.parametrize("notes", [(), ("kubelet-refuses",)], ids=["the kubelet stops pods", "it refuses"])
def test_a_member_that_hangs_gets_a_short_grace(runtime: Runtime, notes: tuple[str, ...]) -> None:
    parkable(runtime, "etcd")
    runtime.has(pod("etcd"), container("etcd"), ports=(2379,))
    runtime.obeys()
    runtime.when("on-stop", ': > "$AT/ps"; : > "$AT/pods"; exit 0')
    for name in ("etcd-silent", *notes):
        (runtime.place / name).touch()
    assert runtime.stop().returncode == 0
    assert runtime.asked("stop") == ["stop --timeout 3 0a1b"]
    assert runtime.waited < 1


@pytest.fixture
def dead(runtime: Runtime) -> Runtime:
    """A host on which etcd and the API server are between two crashes."""
    for name in ("etcd", "kube-apiserver"):
        parkable(runtime, name)
    runtime.has(pod("etcd") + pod("kube-apiserver"))
    runtime.obeys()
    (runtime.place / "no-etcd").touch()
    return runtime


def test_a_dead_member_is_stopped_together_with_the_api_server(dead: Runtime) -> None:
    assert dead.stop("--and-dead-etcd", API).returncode == 0
    assert dead.asked("try-restart") == [NEW_KUBELET]
    assert dead.asked("stopp") == ["stopp box-kube-apiserver box-etcd"]
    assert not list(dead.place.glob("*.stopping.*"))
    assert dead.waited < 1


SIGNS_OF_LIFE: dict[str, Callable[[Runtime], None]] = {
    "it listens": lambda r: (r.place / "no-etcd").unlink(),
    "it answered during the preparation": lambda r: (r.place / "living.json").touch(),
    "its container runs": lambda r: r.has(pod("etcd") + pod("kube-apiserver"), container("etcd")),
}


@pytest.mark.parametrize("sign", SIGNS_OF_LIFE)
def test_a_member_with_a_sign_of_life_keeps_its_manifest(dead: Runtime, sign: str) -> None:
    SIGNS_OF_LIFE[sign](dead)
    assert dead.stop("--and-dead-etcd", API).returncode == 0
    assert (dead.place / "manifests/etcd.yaml").exists()
    assert dead.asked("stopp") == ["stopp box-kube-apiserver"]


def test_a_dead_member_that_starts_at_the_last_moment_is_left_running(dead: Runtime) -> None:
    dead.when("on-try-restart", f'printf "{container("etcd")}" >> "$AT/ps"')
    assert dead.stop("--and-dead-etcd", API).returncode == 0
    assert not dead.asked("stop")
    assert list(dead.place.glob("etcd.stopping.*")), "so it does not count as stopped"


@pytest.mark.parametrize("why", ["power cut", "stopped", "refused before"])
def test_a_kubelet_that_will_not_stop_pods_is_not_waited_for(runtime: Runtime, why: str) -> None:
    parkable(runtime, "etcd")
    proxy = "stopped-proxy" if why == "power cut" else "proxy"
    runtime.has(f"{pod('etcd')}{proxy} kubernetes.io/config.source=api\n", container("etcd"))
    runtime.obeys()
    if why == "stopped":
        runtime.when("on-is-active", "exit 3")
    if why == "refused before":
        (runtime.place / "kubelet-refuses").touch()
    assert runtime.stop().returncode == 0
    assert runtime.waited < 1
    changes = [one for one in (runtime.place / "log").read_text().splitlines() if one.startswith(("try", "stop", "rm"))]
    assert changes == [NEW_KUBELET, "stop --timeout 30 0a1b", "stopp box-etcd", "rm 0a1b"]
    assert runtime.stop().returncode == 0
    assert runtime.asked("try-restart") == [NEW_KUBELET], "the proof lasts"


@pytest.mark.parametrize("has_etcd", [True, False])
def test_only_without_etcd_is_a_kubelet_without_other_pods_replaced_at_once(runtime: Runtime, has_etcd: bool) -> None:
    """A reboot has left no sandbox of the API server's pods."""
    for name in NAMES:
        parkable(runtime, name)
    runtime.has("".join(map(pod, NAMES)), "".join(map(container, NAMES)), ports=(6443, 10259))
    runtime.obeys()
    if not has_etcd:
        (runtime.place / "no-etcd").touch()
    assert runtime.stop("etcd", API, "kube-scheduler/10259").returncode == 0
    assert runtime.asked("try-restart") == [NEW_KUBELET]
    assert "stop --timeout 30 0a1b" in runtime.asked("stop")
    assert ("stop --timeout 0 0a2b 0a3b" in runtime.asked("stop")) is not has_etcd
    assert runtime.waited >= 4 if has_etcd else runtime.waited < 1


def test_without_etcd_a_kubelet_that_runs_other_pods_is_waited_for(runtime: Runtime) -> None:
    (runtime.place / "no-etcd").touch()
    runtime.has(pod("kube-apiserver") + "proxy kubernetes.io/config.source=api\n")
    runtime.when("after", GOES.format("pods"))
    assert runtime.stop(API).returncode == 0
    assert not runtime.asked("try-restart")


def test_a_kubelet_with_a_finished_pod_is_waited_for(runtime: Runtime) -> None:
    runtime.has(pod("etcd") + "".join(f"{one} kubernetes.io/config.source=api\n" for one in ("proxy", "stopped-job")))
    runtime.when("after", GOES.format("pods"))
    assert runtime.stop().returncode == 0
    assert not runtime.asked("try-restart")


@pytest.mark.parametrize("word", ["etcd", API])
def test_a_kubelet_that_may_be_about_to_start_a_pod_is_restarted(runtime: Runtime, word: str) -> None:
    """The manifest is there, and no pod yet. The old kubelet starts it with its last breath."""
    name = word.partition("/")[0]
    parkable(runtime, name)
    runtime.when("on-try-restart", f'printf "{pod(name)}" >> "$AT/pods"')
    runtime.obeys()
    assert runtime.stop(word).returncode == 0
    assert (runtime.asked("try-restart"), runtime.asked("stopp")) == ([NEW_KUBELET], [f"stopp box-{name}"])


@pytest.mark.parametrize("accident", ["kill -9 $PPID", "exit 1"])
def test_a_pod_does_not_count_as_stopped_without_a_proof(runtime: Runtime, accident: str) -> None:
    def is_stopped() -> bool:
        words = [str(runtime.place / "manifests"), str(runtime.place / "saved"), "etcd"]
        env = {"PATH": f"{runtime.place}:{os.environ['PATH']}"}
        return subprocess.call(["sh", "-c", pod_scripts.STOPPED, "runbook", *words], env=env) == 0

    parkable(runtime, "etcd")
    runtime.when("on-try-restart", f'rm "$AT/on-try-restart"; {accident}')
    assert runtime.stop().returncode != 0
    assert not is_stopped()
    assert runtime.stop().returncode == 0
    assert is_stopped()
    assert runtime.asked("try-restart") == [NEW_KUBELET, NEW_KUBELET]


def test_starting_an_api_server_clears_the_note_that_the_kubelet_refuses_to_stop_pods(runtime: Runtime) -> None:
    put(runtime, "saved", "kube-apiserver")
    (runtime.place / "kubelet-refuses").write_text("5\n")
    words = [str(runtime.place / "manifests"), str(runtime.place / "saved"), "run", "", "", "kube-apiserver"]
    subprocess.run(["sh", "-c", pod_scripts.START, "runbook", *words], check=True)
    assert not runtime.refused


def test_what_the_kubelet_starts_again_is_stopped_again(runtime: Runtime) -> None:
    """It has not seen yet that the manifest is gone. Its new container does not listen yet."""
    runtime.has(pod("kube-apiserver"), container("kube-apiserver"))
    runtime.obeys()
    (runtime.place / "again").write_text(container("kube-apiserver").replace("0a2b", "0a9b"))
    back = 'if [ -e "$AT/again" ] && ! grep -q 0a2b "$AT/ps"; then cat "$AT/again" >> "$AT/ps"; rm "$AT/again"; fi'
    runtime.when("after", back)
    assert runtime.stop(API).returncode == 0
    assert runtime.asked("stop") == ["stop --timeout 0 0a2b", "stop --timeout 0 0a9b"]


CASES: dict[str, tuple[Callable[[Runtime], None], int]] = {
    "it ended by itself just before": (lambda r: r.when("on-stop", ': > "$AT/ps"'), 0),
    "it stays": (lambda r: None, 1),
    "the runtime falls silent": (lambda r: r.when("on-stop", ': > "$AT/silent"'), 1),
    "the runtime was silent all the time": (lambda r: r.when("silent", ""), 1),
}


@pytest.mark.parametrize("case", CASES)
def test_a_container_that_crictl_could_not_stop_counts_as_stopped_only_if_it_is_gone(
    runtime: Runtime, case: str
) -> None:
    """Then crictl knows no such container, and it is gone all the same; what stays is not, nor what is unheard of."""
    make, code = CASES[case]
    runtime.has(ps=container("etcd"))
    make(runtime)
    done = runtime.stop(limit=0)
    assert done.returncode == code
    if code:
        golden(done.stderr.splitlines()[-1])


def log_of(runtime: Runtime, name: str, number: int, text: str) -> Path:
    path = runtime.place / f"pods.d/kube-system_{name}-m1_0a1b/{name}/{number}.log"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return path


def kept(runtime: Runtime, name: str) -> list[str]:
    return sorted(path.read_text() for path in (runtime.place / "logs").glob(f"{name}.*.log"))


def test_the_end_of_each_log_is_kept_for_the_kubelet_deletes_them(runtime: Runtime) -> None:
    """Also of the container before, which tells of a crash loop; nobody but root can read them."""
    runtime.has(pods=pod("etcd"))
    logs = [log_of(runtime, "etcd", 0, "panic: why\n"), log_of(runtime, "etcd", 1, "x" * 300_000 + "\nthe end\n")]
    log_of(runtime, "etcd-exporter", 0, "another pod's")
    runtime.when("after", f': > "$AT/pods"; rm -f {logs[0]} {logs[1]}')
    done = runtime.stop(limit=9)
    assert (done.returncode, done.stderr) == (0, "")
    assert [len(text) for text in kept(runtime, "etcd")] == [11, 262_144]
    assert kept(runtime, "etcd")[1].endswith("\nthe end\n")
    assert {path.stat().st_mode & 0o777 for path in (runtime.place / "logs").iterdir()} == {0o600}
    assert not any("another" in text for text in kept(runtime, "*"))


def test_a_kept_log_outlives_the_next_stop(runtime: Runtime) -> None:
    """The step is repeated after a crash, and what is started again is stopped again: the first log is still wanted."""
    first = log_of(runtime, "etcd", 0, "before the run\n")
    assert runtime.stop().returncode == runtime.stop().returncode == 0
    assert kept(runtime, "etcd") == ["before the run\n"], "once, not twice"
    first.rename(first.with_name("gone"))
    assert runtime.stop().returncode == 0
    log_of(runtime, "etcd", 0, "restored\n")
    assert runtime.stop().returncode == 0
    assert kept(runtime, "etcd") == ["before the run\n", "restored\n"]


def test_logs_that_cannot_be_kept_stop_nothing(runtime: Runtime) -> None:
    log_of(runtime, "etcd", 0, "x")
    (runtime.place / "logs").write_text("a file in the way")
    manifest = put(runtime, "manifests", "etcd")
    put(runtime, "saved", "etcd")
    assert runtime.stop().returncode == 0
    assert not manifest.exists()


def parkable(runtime: Runtime, name: str) -> None:
    put(runtime, "manifests", name)
    put(runtime, "saved", name)


@pytest.mark.parametrize(("value", "seconds"), [(" 20s", 20), ("=70s", 70), ("=1m10s", 60)])
def test_a_shutdown_delay_is_reported_in_each_form(runtime: Runtime, value: str, seconds: int) -> None:
    runtime.flags(*f"--shutdown-delay-duration{value}".split(), "--event-ttl=5s")
    runtime.has(pod("kube-apiserver"), container("kube-apiserver"), ports=(6443,))
    runtime.when("after", GOES.format("ports"))
    runtime.when("on-stop", ': > "$AT/ps"; : > "$AT/pods"; exit 0')
    assert re.findall(r"\d+", runtime.stop(API).stderr) == [str(seconds)]


def test_the_runtime_ends_all_pods_with_few_calls(runtime: Runtime) -> None:
    parkable(runtime, "etcd")
    (runtime.place / "kubelet-refuses").touch()
    runtime.has(pod("etcd") + pod("kube-scheduler"), container("etcd") + container("kube-scheduler"))
    runtime.obeys()
    assert runtime.stop("etcd", API, "kube-scheduler").returncode == 0
    assert (runtime.asked("stopp"), runtime.asked("rm")) == (["stopp box-etcd box-kube-scheduler"], ["rm 0a1b 0a3b"])
    assert "=kube-apiserver" not in (runtime.place / "log").read_text()


def test_a_container_that_has_just_vanished_does_not_cost_etcd_its_grace_period(runtime: Runtime) -> None:
    parkable(runtime, "etcd")
    runtime.has("", container("etcd").replace("0a1b", "gone") + container("etcd"))
    runtime.when("on-stop", 'sed -i "/^$3 /d" "$AT/ps"; [ "$3" = gone ] || exit 0')
    assert runtime.stop().returncode == 0
    log = (runtime.place / "log").read_text()
    assert log.index("stop --timeout 30 0a1b") < log.index("rm gone")
