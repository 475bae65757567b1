"""The supervisor of static pods: commands and probes for their manifests, containers and sandboxes."""

from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import partial

from runbook.base import untrusted
from runbook.base.untrusted import parse_digits
from runbook.control_plane.supervisors.base import DataMovingSupervisor
from runbook.control_plane.supervisors.observation import Observation, Observing
from runbook.control_plane.supervisors.static_pods import (
    address_holders,
    by_hand,
    container_logs,
    crictl,
    host_config,
    host_paths,
    manifest_edits,
    manifest_files,
    mounting_pods,
    observer,
    pod_manifest,
    repair_scripts,
    scripts,
)
from runbook.hosts import container_runtime
from runbook.hosts.programs import etcd_config, ports, repair_files
from runbook.hosts.programs.commands import (
    guarded,
    judge_exit_code,
    judge_no_output,
    path_in_run_dir,
    script,
    script_probe,
)
from runbook.hosts.programs.file_edits import edit_and_check, edit_file
from runbook.hosts.programs.host_config import HostConfig
from runbook.hosts.programs.open_database import saving_first
from runbook.hosts.programs.tools import crictl_timeout, with_crictl
from runbook.plan import data_directories
from runbook.plan.services import API_AND_CONTROLLERS, COMPONENTS, ETCD, KUBE_SYSTEM
from runbook.plan.step import EMPTY_PROBE, Action, Command, Probe, Result, Target, probe

PORTS = {"kube-controller-manager": 10257, "kube-scheduler": 10259}
"""Ports of the components without data: once the port is closed, a short grace period loses nothing."""
GRACE_SECONDS = 30
"""Seconds that a pod has between SIGTERM and SIGKILL."""
LAST_WORDS_TIMEOUT = 10.0
"""Seconds for crictl to report on a container that has ended."""
BOOT_SECONDS = 110.0
"""Seconds after a boot by which a host's static pods have started. A kubelet that finds no API server when it starts
runs no pods for about 78 s ("Skipping pod synchronization")."""
LATE_START = "without an API server, the kubelet starts static pods only after about 80 s"
SEPARATOR = "----\n"
"""The separator between two answers of one script."""
METRICS_PORT = 2381
"""The metrics port of kubeadm's etcd. It is opened last, so once it is open, the member serves its peers."""


class StaticPods(DataMovingSupervisor):
    """A service runs while its manifest is in the kubelet's directory. A run parks it in its own to stop it."""

    def read_config(self) -> Command:
        """Read the whole manifests directory."""
        return manifest_files.read_all(self.target)

    def parse_config(self, result: Result) -> HostConfig:
        """Parse the manifests of etcd and the API server."""
        return host_config.from_manifests(
            manifest_files.parse_if_readable(result) or {}, self.target.node.paths.manifests
        )

    def observe(self, config: HostConfig, failing: Collection[str] = ()) -> Observing[Observation]:
        """Look at the manifests and the containers."""
        return observer.observe(self.target, config, failing)

    def follow_up_questions(self) -> Sequence[Command]:
        """Return the questions that :meth:`observe` may ask about each pod."""
        return observer.further_questions(self.target)

    def show_log(self, name: str) -> tuple[str, ...]:
        """Return the command with which a person reads the log of the service's newest container."""
        return container_runtime.with_endpoint(self.target.node, container_logs.show_log_command(name))

    def config_files(self, *services: str) -> tuple[str, ...]:
        """Return kubeadm's file names for the services' manifests, which are the names of the saved copies.

        A manifest in place may have another name, which the host finds with ``find_manifest.sh``.
        """
        return tuple(f"{name}.yaml" for name in self._on_this_host(services or COMPONENTS))

    @property
    def _directories(self) -> tuple[str, str]:
        """The kubelet's manifest directory, and the directory of this run's copies."""
        return self.target.node.paths.manifests, path_in_run_dir(self.target, "manifests")

    @property
    def _timeout(self) -> float:
        return self.target.plan.timeouts.command

    def _on_this_host(self, services: Sequence[str]) -> tuple[str, ...]:
        return tuple(filter(self.target.runs_service, services))

    def save_config(self) -> Command:
        """Save durable copies of the manifests in the run's directory."""
        return script(scripts.SAVE, *self._directories, *self.config_files(), timeout=self._timeout)

    def unsave_config(self) -> Command:
        """Remove the copies of all manifests that are in place."""
        return script(scripts.UNSAVE, *self._directories, *self.config_files(), timeout=self._timeout)

    def stop(self, *services: str) -> Sequence[Command]:
        """Compare manifests with their copies, remove them, and wait until the pods are gone.

        If the kubelet does not stop the pods, it is restarted so that it forgets them, and the container runtime stops
        them: data never moves while etcd may start again.
        """
        return self.stop_into(self._directories, services)

    def stop_with_dead_etcd(self, *services: str) -> Sequence[Command]:
        """Stop the services. If the member is dead, park its manifest too, so that one new kubelet forgets all."""
        return self.stop_into(self._directories, services, "--and-dead-etcd")

    def stop_into(self, directories: tuple[str, str], services: Sequence[str], *options: str) -> Sequence[Command]:
        """Return the commands that stop the services as :meth:`stop` does, with the given directories.

        ``directories`` are the kubelet's directory of manifests, and the run's directory that has their copies.
        ``options`` are those of ``stop.sh``.
        """
        services = self._on_this_host(services)
        if not services:
            return []
        limit = max(self.target.plan.timeouts.stop, GRACE_SECONDS)
        api = self.target.node.api_server
        sockets = {**PORTS, "kube-apiserver": api.socket if api.bind_address else api.secure_port}
        words = [f"{name}/{sockets[name]}" if name in sockets else name for name in services]
        parts = (scripts.KEEP_LOGS, scripts.PARK, scripts.AWAIT_STOPPED, scripts.END_PODS, scripts.REMOVE_EXITED)
        arguments = (*parts, *directories, str(int(limit)), *options, *words)
        stopped = "etcd" if "etcd" in services else "the pods"  # the others are only kept from restarting
        # A runtime that hangs must leave the script the time to say so: it gives up after about 15 calls of crictl.
        timeout = 2 * limit + 60 * len(services) + 15 * crictl_timeout(self.target.plan)
        command = script(scripts.STOP, *arguments, timeout=timeout)
        if ETCD in services:
            command = saving_first(self.target, command)
        return [with_crictl(self.target, replace(command, waits_for=f"{stopped} to stop (can take 30 s)"))]

    def start(self, *services: str, unless: str = "", lift: bool = False) -> Command:
        """Put manifests back, each atomically; ``unless``: a manifest that must not be in place yet."""
        words = (*self._directories, self.target.inputs.run, unless, "lift" if lift else "", *services)
        return script(scripts.START, *words, timeout=self._timeout)

    def enabled(self, *services: str) -> Probe:
        """Return a probe that passes if the manifests are in the kubelet's directory, and equal their saved copies."""
        files = self.config_files(*services)
        description = f"{', '.join(files)} in the kubelet's directory, unchanged"
        return script_probe(description, scripts.IN_PLACE, *self._directories, *files, timeout=self._timeout)

    def config_unchanged(self) -> Probe:
        """Return a probe that passes if no manifest in place differs from its saved copy.

        Missing manifests are ignored.
        """
        description = "the manifests are unchanged since they were saved"
        return script_probe(
            description,
            scripts.UNCHANGED,
            *self._directories,
            *self.config_files(),
            timeout=self._timeout,
            judge=judge_no_output,
        )

    def read_config_and_copies(self) -> Command:
        """Print each manifest, in place and as saved."""
        return script(
            scripts.READ_WITH_COPIES, *self._directories, *self.config_files(), timeout=self._timeout, changes=False
        )

    def accept_config(self, name: str, sha256: str) -> Command:
        """Save the manifest in place, which must have this SHA-256. The former copy is kept next to it."""
        return script(scripts.ACCEPT, *self._directories, sha256, name, timeout=self._timeout)

    def retry_with_config(self, name: str) -> list[Command]:
        """Restart the kubelet if this manifest's component does not run."""
        retry = script(scripts.RETRY_POD, name.removesuffix(".yaml"), timeout=self._timeout, optional=True)
        return [with_crictl(self.target, retry)]

    def config_present(self) -> Probe:
        """Return a probe that passes if all manifests are in the kubelet's directory, and are unchanged.

        A manifest is compared only if this run still has its copy.
        """
        description = "all manifests are in the kubelet's directory"
        return script_probe(
            description, scripts.MANIFESTS_PRESENT, *self._directories, *self.config_files(), timeout=self._timeout
        )

    def stopped(self, *services: str) -> Probe:
        """Return a probe that passes if the services are stopped.

        Their manifests must be parked, no container or process may run, and the kubelet must no longer want the pods.
        """

        def judge(result: Result) -> str:
            if result.code == 1:
                return judge_no_output(result)
            if not result.ok:
                return f"crictl failed: {result.tail()}"
            container_listing, _, sandbox_listing = result.out.partition(SEPARATOR)
            try:
                return _describe_leftovers(
                    self.target,
                    services,
                    crictl.parse_containers(container_listing),
                    crictl.parse_sandboxes(sandbox_listing),
                )
            except untrusted.ParseError as error:
                return str(error)

        services = self._on_this_host(services)
        if not services:
            return EMPTY_PROBE
        description = f"{', '.join(services)} stopped: manifest removed, no container, no pod"
        command = script(scripts.STOPPED, *self._directories, *services, timeout=self._timeout)
        _, saved = self._directories
        processes = observer.uncontained_question(self.target, saved, *services)
        no_container = probe(description, with_crictl(self.target, command), judge)
        no_process = probe("no process", with_crictl(self.target, processes), _judge_uncontained)
        return no_container & no_process

    def running(self, *services: str) -> Probe:
        """Return a probe that passes if a container of each service runs.

        After a boot, the probe gets extra time until the kubelet starts static pods.
        """

        def judge(result: Result) -> str:
            if not result.ok:
                return f"crictl failed: {result.tail()}"
            listing, _, _ = result.out.partition(SEPARATOR)
            try:
                containers = [
                    container for container in crictl.parse_containers(listing) if container.namespace == KUBE_SYSTEM
                ]
            except untrusted.ParseError as error:
                return str(error)
            running = {container.name for container in containers if container.running}
            missing = [name for name in services if name not in running]
            if not missing:
                return ""
            message = f"{', '.join(missing)} {'is' if len(missing) == 1 else 'are'} not running"
            if _boot_seconds_left(result):
                return f"{message} yet: the host has just booted, and {LATE_START}"
            created = {container.name for container in containers}
            never_created = [name for name in missing if name not in created]
            if not never_created:
                return message
            names = ", ".join(never_created)
            return f"{message}, and the kubelet has created no container for {names}: see the kubelet's log"

        description = f"{', '.join(services)} run{'s' if len(services) == 1 else ''}"
        command = script(scripts.RUNNING, timeout=self._timeout)
        return probe(description, with_crictl(self.target, command), judge, extra_wait=_boot_seconds_left)

    def running_log(self, name: str, lines: int) -> Command:
        """Return the command that asks the container runtime for the last log lines of the running container."""
        command = script(scripts.RUNNING_LOG, name, str(lines), timeout=self._timeout, changes=False)
        return with_crictl(self.target, command)

    def log_tail(self, name: str) -> Probe:
        """Report how the component's newest exited container ended, with the end of its log; nothing if none exited.

        Containers that exited before this run stopped the component are gone (``scripts.REMOVE_EXITED``), and so are
        their logs. The saved end of such logs is reported if it shows the cause. If crictl fails, this reports nothing:
        another probe asks whether the component runs, and reports the failure.
        """
        command = script(
            scripts.LAST_WORDS,
            name,
            path_in_run_dir(self.target, "logs"),
            timeout=min(LAST_WORDS_TIMEOUT, self._timeout),
            changes=False,
        )
        return probe(
            f"the end of {name}'s log",
            with_crictl(self.target, command),
            lambda result: container_logs.describe_last_exit(name, result.out),
        )

    def etcd_serves_peers(self) -> Probe:
        """Return a probe that passes once etcd's metrics port is open, the sign that it answers its peers."""
        return ports.listening_probe(self.target, METRICS_PORT)

    def keep_etcd_server(self, destination: str, series: str) -> Command:
        """Copy the plan's server, the running container's, or that of the image."""
        words = (destination, self.target.plan.tools.etcd, series, self.target.node.paths.manifests)
        timeout = self.target.plan.timeouts.restore
        return with_crictl(self.target, script(scripts.KEEP_SERVER, *words, timeout=timeout, optional=not series))

    def follow_data(self, directory: str = "") -> list[Action]:
        """Edit the hostPath in the saved etcd.yaml."""
        target = self.target
        planned = target.node.paths.data_dir
        new = data_directories.restored_data_dir(target)
        saved = path_in_run_dir(target, "manifests/etcd.yaml")

        def to_planned(text: str) -> str:
            return host_paths.with_host_path(text, new, planned) if new in host_paths.find_host_paths(text) else text

        to_new = partial(host_paths.with_host_path, old=planned, new=new)
        edits_by_directory = {
            new: edit_file(target, saved, f"with the hostPath {new}", to_new, only_if=("-d", new)),
            planned: edit_file(target, saved, f"with the hostPath {planned}", to_planned, only_if=("!", "-d", new)),
        }
        return edits_by_directory[directory] if directory else [*edits_by_directory[new], *edits_by_directory[planned]]

    def follow_data_by_hand(self) -> str:
        """Take the run's name out of the hostPath, or ask for it to be put in."""
        return by_hand.follow_data(self.target)

    def has_data_in(self, directory: str) -> Probe:
        """Return a probe that passes if the saved etcd.yaml has this directory as a hostPath."""
        saved = path_in_run_dir(self.target, "manifests/etcd.yaml")

        def judge(result: Result) -> str:
            is_named = directory in host_paths.find_host_paths(result.out)
            return "" if is_named else f"{saved} does not have the hostPath {directory}"

        return probe("etcd.yaml names the data directory", Command(("cat", "--", saved), self._timeout), judge)

    def stop_by_hand(self) -> Sequence[str]:
        """Move the two manifests away, and look for their containers."""
        return by_hand.stop(self.target)

    def start_by_hand(self) -> Sequence[str]:
        """Put all saved manifests back."""
        return by_hand.start(self.target)

    def restore_config_by_hand(self, files: Sequence[str]) -> Sequence[str]:
        """Put these saved manifests back."""
        return by_hand.restore_manifests(self.target, files)

    # For repairs.

    def start_runtime(self) -> list[Command]:
        """Start the container runtime if it is stopped."""
        return [with_crictl(self.target, script(repair_scripts.RUNTIME, timeout=self._timeout))]

    def save_and_stop(self, *services: str) -> list[Command]:
        """Save the manifests as they are now, so that a correction during a halt is kept, and stop their pods."""
        words = (
            *self._directories,
            repair_files.moved_manifest(self.target.plan, self.target.name),
            *self.config_files(*services),
        )
        return [
            *self.start_runtime(),
            script(repair_scripts.KEEP, *words, timeout=self._timeout),
            *self.stop(*services),
        ]

    def return_moved(self) -> list[Command]:
        """Copy back the manifests that lie beside a moved etcd.yaml."""
        moved = repair_files.moved_manifest(self.target.plan, self.target.name)
        if not moved:
            return []
        files = [f"{name}.yaml" for name in self.target.plan.pod_services(self.target.node) if name != "etcd"]
        return [
            script(repair_scripts.RETURN_MOVED, self.target.node.paths.manifests, moved, *files, timeout=self._timeout)
        ]

    def edit_etcd(self, members: str = "") -> list[Action]:
        """Remove force-new-cluster from the stopped etcd's settings, and make it join these members, if any."""
        _, saved = self._directories
        config = repair_files.config_file(self.target.plan, self.target.name)
        original = f"{saved}/config.before" if config else f"{saved}/etcd.yaml.before"
        change = partial(manifest_edits.mend_etcd, members=members, is_config=bool(config))
        actions = edit_and_check(
            self.target, config or f"{saved}/etcd.yaml", etcd_config.describe_mending(members), change, keep=original
        )
        return [guarded(action, repair_scripts.IF_SAVED, saved) for action in actions] if config else actions

    def etcd_mended(self, members: str = "") -> Probe:
        """Return a probe that passes if etcd.yaml is in place, and will not force a new cluster.

        If ``members`` are given, a member without data must be set to join them.
        """
        manifest = f"{self.target.node.paths.manifests}/etcd.yaml"
        config = repair_files.config_file(self.target.plan, self.target.name)
        words = (manifest, config, repair_files.wal_directory(self.target.node), members)
        description = "etcd.yaml is in place, without force-new-cluster"
        return script_probe(
            description,
            repair_scripts.MENDED,
            *words,
            timeout=self._timeout,
            judge=partial(_judge_mended, manifest, config),
        )

    def put_back(self, *services: str) -> list[Action]:
        """Return the actions that put the parked manifests back, without force-new-cluster.

        That flag would make etcd drop all other members at its start.
        """
        words = (scripts.START, *self._directories, self.target.inputs.run, *services)
        return [
            *(self.edit_etcd() if "etcd" in services else []),
            script(repair_scripts.PUT_BACK, *words, timeout=self._timeout),
        ]

    def are_back(self, *services: str) -> Probe:
        """Return a probe that passes if the manifests that this run has parked are in place again."""
        description = "the parked manifests are back"
        return script_probe(description, repair_scripts.ARE_BACK, *self._directories, *services, timeout=self._timeout)

    def retire(self) -> Command:
        """Leave the parked manifests where a later repair finds them."""
        return script(repair_scripts.RETIRE, *self._directories, timeout=self._timeout)

    def forget_retired(self) -> list[Command]:
        """Remove what :meth:`retire` has left."""
        words = (self.target.node.paths.manifests, *manifest_files.COMPONENTS_BY_FILE)
        return [script(repair_scripts.FORGET_RETIRED, *words, timeout=self._timeout)]

    def fence(self) -> list[Action]:
        """Hide the manifests as ``.FILE.fenced``, and stop their pods. etcd is last, and may take half a minute."""
        directories = (self.target.node.paths.manifests, repair_files.fenced_by_run(self.target))
        files = path_in_run_dir(self.target, "vip-manifests")
        names = path_in_run_dir(self.target, "vip-containers")
        hide = script(repair_scripts.HIDE, *directories, files, *self.config_files(), timeout=self._timeout)
        if not self.target.node.is_api_host:
            return [*self.start_runtime(), hide, *self.stop_into(directories, [ETCD])]
        return [
            *self.start_runtime(),
            address_holders.write_list(self.target, files, address_holders.manifests),
            hide,
            *self.stop_into(directories, API_AND_CONTROLLERS),
            address_holders.write_list(self.target, names, address_holders.containers),
            address_holders.write_list(
                self.target, repair_files.virtual_ips_file(self.target), address_holders.addresses
            ),
            with_crictl(self.target, script(repair_scripts.STOP_HOLDERS, names, timeout=self._timeout, optional=True)),
            *self.stop_into(directories, [ETCD]),
        ]

    def wake(self, *services: str) -> Command:
        """Start the kubelet, or restart it if one of these components does not run."""
        markers = (repair_files.kubelet_renewed_marker(self.target), repair_files.kubelet_started_marker(self.target))
        words = (
            *markers,
            repair_scripts.DROP_REPLACED,
            self.target.node.paths.manifests,
            *self._on_this_host(services),
        )
        return with_crictl(
            self.target, script(repair_scripts.SERVICES, *words, timeout=self._timeout + GRACE_SECONDS * len(services))
        )

    def restart_mounting(self, changed: str, *spared: str) -> list[Action]:
        """Return the actions that end the containers of the static pods which mount a changed file.

        The kubelet starts them again. The ``spared`` services are left alone.
        """
        return mounting_pods.restart(self.target, changed, spared)

    def undo_wake(self) -> list[Command]:
        """Stop the kubelet if :meth:`wake` has found it stopped."""
        return [
            script(repair_scripts.STOP_KUBELET, repair_files.kubelet_started_marker(self.target), timeout=self._timeout)
        ]


def _judge_uncontained(result: Result) -> str:
    """Judge the output of uncontained.sh."""
    if not result.ok:
        return f"cannot list the processes: {result.tail()}"
    return "; ".join(
        f"{name} still runs as process {pid}, although the runtime lists no container for it: end that process"
        for name, _, pid in (row.partition(" ") for row in result.out.splitlines())
    )


def _judge_mended(manifest: str, config: str, result: Result) -> str:
    """Judge the output of mended.sh."""
    if not (result.ok and result.out):
        return judge_exit_code(result)
    file = config or manifest
    members, _, text = result.out.partition("\n")
    try:
        pod = pod_manifest.parse_manifest(text) if members and not config else None
        if pod and "config-file" in pod.settings:
            return "etcd has a configuration file, which the plan does not name as configFile"
        if manifest_edits.mend_etcd(text, is_config=bool(config)) != text:
            return f"{file} has force-new-cluster"
        if (pod and pod.main.shell) or manifest_edits.mend_etcd(text, members, is_config=bool(config)) != text:
            return f"{file} lets etcd start an empty cluster: it needs initial-cluster-state=existing"
    except untrusted.ParseError as error:
        return f"{file}: {error}"
    return ""


def _describe_leftovers(
    target: Target,
    names: Sequence[str],
    containers: Sequence[crictl.RuntimeContainer],
    sandboxes: Sequence[crictl.Sandbox],
) -> str:
    """Describe the containers and pods of these components that are left on the host; "" if there are none."""
    leftovers = []
    for name in names:
        alive = [
            container.id[:13]
            for container in containers
            if container.running and (container.name, container.namespace) == (name, KUBE_SYSTEM)
        ]
        if alive:
            leftovers.append(f"{name} still runs: {', '.join(alive)}")
        # Match by label or by kubeadm's pod name: the manifest may lack the label, or the node may have another name.
        ready = [sandbox for sandbox in sandboxes if sandbox.ready and sandbox.namespace == KUBE_SYSTEM]
        pods = [
            sandbox for sandbox in ready if sandbox.component == name or sandbox.pod == f"{name}-{target.node.name}"
        ]
        if pods and not alive:
            shown = ", ".join(f"{sandbox.pod} ({sandbox.id[:13]})" for sandbox in pods)
            leftovers.append(f"the kubelet still keeps the pod of {name} ready: {shown}")
    return "; ".join(leftovers)


def _boot_seconds_left(result: Result) -> float:
    """Return the seconds until static pods must have started on a host that has just booted; 0 on other hosts."""
    uptime = parse_digits(result.out.rpartition(SEPARATOR)[2].strip())
    return 0.0 if uptime is None else max(0.0, BOOT_SECONDS - uptime)
