"""Whether former manifests may come back. The check of a plan and triage's search use these same rules."""

import re
from collections.abc import Iterator, Mapping, Sequence

from runbook.base.text import listed, size
from runbook.control_plane.supervisors import flag_table
from runbook.control_plane.supervisors.kubeadm.reverting.change import Manifest, ManifestChange, RevertObjection
from runbook.control_plane.supervisors.kubeadm.reverting.host import ManifestHost
from runbook.control_plane.supervisors.static_pods import etcd_pod, host_config
from runbook.control_plane.supervisors.static_pods.pod_manifest import StaticPod
from runbook.hosts.commands import runtime_command
from runbook.hosts.programs.tested_versions import Series, parse_series
from runbook.plan.network_address import host_and_port
from runbook.plan.services import API_AND_CONTROLLERS, API_SERVER, CONTROLLERS, ETCD, KUBE_SYSTEM

UNUSABLE = "revert-unusable"
OTHER_HOST = "revert-other-host"
NO_IMAGE = "revert-image-missing"
ENCRYPTION = "revert-drops-encryption"
DESTROYS = "revert-destroys-data"
OTHER_DATA = "revert-other-data"
SKEW = "revert-version-skew"
ETCD_VERSION = "revert-etcd-version"
QUOTA = "revert-quota"
MEANINGS = {
    DESTROYS: (
        "With this manifest, etcd would drop the other members, discard data, or start an empty cluster.",
        "Remove `--force-new-cluster` from the copy, or name the directory that has the data.",
    ),
    ENCRYPTION: (
        "The former API server lacks the cluster's encryption configuration, or has another one.",
        "Add the flag and its volume to the copy, or correct the present manifest by hand.",
    ),
    ETCD_VERSION: (
        "The former version of etcd does not fit the member's data.",
        "Leave etcd out with `components`, or downgrade the cluster first. See docs/repair.md.",
    ),
    NO_IMAGE: (
        "The host lacks an image of a former manifest.",
        "Load it with `crictl pull` or `ctr -n k8s.io images import`.",
    ),
    OTHER_DATA: (
        "A former manifest leads to other data than the present one.",
        "Compare the revisions. To choose the former directory, name it as `dataDir` in the entry.",
    ),
    OTHER_HOST: (
        "A former manifest has the address or the name of another host.",
        "Use a copy of this host's own manifest.",
    ),
    QUOTA: (
        "The database has outgrown the quota of the former etcd, or nearly so. One such member stops all writes.",
        "Raise `--quota-backend-bytes` in the copy, or correct the present manifest by hand.",
    ),
    UNUSABLE: (
        "A former manifest is invalid, or needs a file that is gone.",
        "Correct the copy, name another one, or leave it out with `components`.",
    ),
    SKEW: (
        "Kubernetes does not allow the versions that the control plane and the kubelet would have.",
        "Revert all three pods, by at most one minor version, and the kubelet before them.",
    ),
}
"""The cause and the remedy of each reference, for the manual."""
ENCRYPTION_FLAG = "encryption-provider-config"
_QUOTA_FLAG = "quota-backend-bytes"
_USE_ANOTHER_COPY = "correct that copy, name another one as `from`, or leave it out with `components`"
_ACCESS_FLAGS = {
    "authorization-(mode|config|policy|webhook-config)": "other requests may be allowed or refused",
    "(en|dis)able-admission-plugins": "other objects may be admitted or refused",
    "service-account-(issuer|.*key-file|lookup)|api-audiences": "the pods' tokens may be refused",
    "authentication-(config|token)|oidc-|requestheader-|anonymous-auth|token-auth-file|enable-bootstrap-token-auth"
    "|client-ca-file|(peer-)?(trusted-ca-file|client-cert-auth)"
    "|(peer|client)-cert-allowed-": "other clients may be trusted",
    "root-ca-file|cluster-signing-.*-file|kubelet-certificate-authority": "other certificates may be trusted",
    "service-(cluster-ip|node-port)-range": "the Services' addresses may be out of range",
    "cluster-cidr": "the Nodes' pod networks may be out of range",
}
"""How the flags begin that decide who is trusted, and which addresses exist."""
_IN_IMAGES = ("/etc/ssl/", "/usr/")
"""Where an image may have a file of its own."""


def check_texts(change: ManifestChange) -> Iterator[RevertObjection]:
    """Yield what the two texts alone show. A step asks this again before it stops anything."""
    name = change.name
    pod = change.former.pod
    if not pod:
        yield RevertObjection(UNUSABLE, f"{change} is invalid: {change.former.fault}", _USE_ANOTHER_COPY)
        return
    names = {pod.name, pod.container_name, pod.main.program, pod.labels.get("component")}
    if pod.name != name:
        yield RevertObjection(UNUSABLE, f"{change} is the manifest of the pod {pod.name}", _USE_ANOTHER_COPY)
    elif names != {name} or (pod.namespace, pod.labels.get("tier")) != (KUBE_SYSTEM, "control-plane"):
        yield RevertObjection(
            UNUSABLE, f"{change} does not start {name} with kubeadm's names and labels", _USE_ANOTHER_COPY
        )
    elif name == ETCD and (dangers := "; ".join(etcd_pod.describe_destructive_settings(pod))):
        yield RevertObjection(DESTROYS, f"{change}: {dangers}", _USE_ANOTHER_COPY)
    elif name == API_SERVER and change.present.flag(ENCRYPTION_FLAG) and not pod.flag(ENCRYPTION_FLAG):
        yield encryption_objection(change, "the present manifest has")


def encryption_objection(change: ManifestChange, where: str) -> RevertObjection:
    """Return the objection to an API server without the keys. ``where`` shows that it needs them."""
    saw = f"{change} lacks --{ENCRYPTION_FLAG}, which {where}, so it could not read encrypted Secrets"
    return RevertObjection(ENCRYPTION, saw, "add that flag and its volume to the copy, or correct the present manifest")


def check_change(host: ManifestHost, change: ManifestChange) -> list[RevertObjection]:
    """Return what stands against one manifest on this host, whatever happens to the others."""
    pod = change.former.pod
    objections = list(check_texts(change))
    if objections or not pod:
        return objections
    if why := _describe_other_host(host, change, pod):
        return [
            RevertObjection(OTHER_HOST, f"{change} is of another host: {why}", "use a copy of this host's own manifest")
        ]
    if change.name == ETCD:
        objections += [
            RevertObjection(UNUSABLE, f"{change}: {why}", _USE_ANOTHER_COPY)
            for why in etcd_pod.describe_unclear_settings(pod)
        ]
        for doubt in flag_table.describe_doubts(pod.main.settings.command_line, pod.version):
            objections.append(
                RevertObjection(UNUSABLE, f"{change} may not start: {doubt}", _USE_ANOTHER_COPY, blocks=False)
            )
        objections += [
            *_check_has_data(host, str(change), pod),
            *_check_etcd_version(host, change, pod),
            *_check_peers(host, change, pod),
            *_check_quota(host, change, pod),
        ]
    if change.name == API_SERVER:
        objections += _check_api_server(host, change, pod)
    return [*objections, *_check_access_flags(change, pod), *_check_images_and_files(host, change, pod)]


def check_together(host: ManifestHost, changes: Sequence[ManifestChange]) -> Iterator[RevertObjection]:
    """Yield what stands against the host's manifests as they would be together."""
    after = {**host.present, **{change.name: change.former for change in changes}}
    changed = {change.name for change in changes}
    keeps_etcd = bool(changed) and ETCD not in changed
    etcd = after[ETCD].pod if keeps_etcd else None
    if etcd and not host.identity_lines("etcd"):
        subject = "the present manifest of etcd, which the kubelet may start"
        yield from (
            RevertObjection(DESTROYS, f"{subject}: {why}", "correct it first")
            for why in etcd_pod.describe_destructive_settings(etcd)
        )
        yield from _check_has_data(host, subject, etcd)
    if any(change.name in API_AND_CONTROLLERS and change.former.series != change.present.series for change in changes):
        yield from _check_skew(host, after)


def _hosts_in(urls: Sequence[str]) -> list[str]:
    return [address[0] for url in urls if (address := host_and_port(url, 0))]


def _describe_other_host(host: ManifestHost, change: ManifestChange, pod: StaticPod) -> str:
    """Return why the former manifest belongs to another host, or "" if nothing shows that.

    An address to listen on must be one of the host's. An advertised address may be translated, and so not be the
    host's, if the host already uses it today.
    """
    target = host.target
    peer_urls = pod.urls("initial-advertise-peer-urls")
    other_hosts: set[str] = set()
    for node in target.plan.nodes:
        if node.name != target.name:
            other_hosts |= {node.name, *_hosts_in(node.peer_urls)}
    known = {change.present.flag("advertise-address"), target.node.host, *_hosts_in(target.node.peer_urls)}
    known |= set(_hosts_in(change.present.flag("initial-advertise-peer-urls").split(",")))
    known -= other_hosts
    listens = [pod.flag("bind-address"), *_hosts_in((*pod.urls("listen-peer-urls"), *pod.urls("listen-client-urls")))]
    advertised = [pod.flag("advertise-address"), *_hosts_in(peer_urls)]
    newly_advertised = [address for address in advertised if address not in known]
    foreign = [address for address in (*listens, *newly_advertised) if host.has_address(address) is False]
    if foreign:
        return f"{target.name} does not have the address {foreign[0]}"
    name = pod.flag("name")
    if change.name != ETCD or name in (target.name, *host.identity_lines("name")):
        return ""
    stored_names = _stored_member_names(host, pod, peer_urls)
    host_names = {change.present.flag("name"), *stored_names} - other_hosts
    return "" if name in host_names else f"it is of the member {name}"


def _stored_member_names(host: ManifestHost, pod: StaticPod, peer_urls: Sequence[str]) -> list[str]:
    """Return the names under which the pod's data has a member with these URLs, if they are the host's."""
    if not (pod.data_dir and any(map(host.has_address, _hosts_in(peer_urls)))):
        return []
    position = host.position(pod.data_dir)
    members = position.members.values() if position else ()
    return [member.name for member in members if member.peer_urls & set(peer_urls)]


def _check_images_and_files(host: ManifestHost, change: ManifestChange, pod: StaticPod) -> Iterator[RevertObjection]:
    for image in dict.fromkeys(container.image for container in (*pod.containers, *pod.init_containers)):
        do = f"load it, or pull it: {runtime_command(host.target.node, 'crictl', 'pull', image)}"
        has_image = host.has_image(image)
        if has_image is None:
            saw = f"the container runtime does not say whether the host has the image {image}"
            yield RevertObjection(NO_IMAGE, saw, f"if it does not, {do}", blocks=False)
        elif not has_image:
            yield RevertObjection(NO_IMAGE, f"the host lacks the image {image}, which {change} needs", do)
    missing = host.missing_files(change.name, pod)
    paths = [file.path for file in missing if file.is_mounted or not file.path.startswith(_IN_IMAGES)]
    if paths:
        yield RevertObjection(
            UNUSABLE, f"the pod of {change} would not find {listed(paths)}", f"put that back, or {_USE_ANOTHER_COPY}"
        )


def _check_api_server(host: ManifestHost, change: ManifestChange, pod: StaticPod) -> Iterator[RevertObjection]:
    present = change.present
    etcd = host.present[ETCD].pod
    data_dir = (etcd and etcd.data_dir) or host.target.node.paths.data_dir
    if keys := pod.flag(ENCRYPTION_FLAG):
        former_file = pod.on_host(keys)
        present_file = present.flag(ENCRYPTION_FLAG)
        present_file = (present.pod or pod).on_host(present_file) or present_file
        if (
            former_file
            and present_file
            and former_file != present_file
            and host.files_differ(former_file, present_file)
        ):
            saw = (
                f"{change} takes its encryption configuration from {former_file}, which may lack keys of {present_file}"
            )
            yield RevertObjection(ENCRYPTION, saw, f"name {present_file} in the copy, or correct the present manifest")
    elif not (present.pod and host.is_api_ready()) and host.may_be_encrypted(data_dir):
        yield encryption_objection(change, "the running API server or etcd's data shows")
    member_urls = {url for node in host.target.plan.members for url in node.client_urls}
    local_urls = etcd.urls("listen-client-urls") if etcd else ()
    uses_this_cluster = set(pod.urls("etcd-servers")) <= {*member_urls, *local_urls}
    flags = ("etcd-prefix",) if uses_this_cluster else ("etcd-servers", "etcd-prefix")
    for flag in flags:
        if present.pod and pod.flag(flag) != present.flag(flag):
            saw = f"{change} sets --{flag} to {pod.flag(flag) or 'its default'}, so it may serve other data"
            yield RevertObjection(OTHER_DATA, saw, "make sure that the cluster's data is there", blocks=False)


def _check_access_flags(change: ManifestChange, pod: StaticPod) -> Iterator[RevertObjection]:
    """Yield a warning for each flag about access whose values the former manifest would change.

    A flag may be repeated, as an issuer is while it is being replaced. A flag that an invalid present manifest lacks is
    not compared, because that manifest may have lost any flag.
    """
    present = change.present
    present_flags = present.pod.settings if present.pod else re.findall(r"--([a-z-]+)=", present.text)
    flags = {*pod.settings, *present_flags}
    for flag in sorted(flag for flag in flags if present.pod or present.flag(flag)):
        danger = next((danger for start, danger in _ACCESS_FLAGS.items() if re.match(start, flag)), "")
        if not danger:
            continue
        present_values = _flag_values(present, flag)
        former_values = _flag_values(change.former, flag)
        if present_values != former_values:
            saw = f"{change} changes --{flag} to {listed(former_values) or 'its default'}, so {danger}"
            yield RevertObjection("", saw, "make sure that the cluster has last worked with that value", blocks=False)


def _flag_values(manifest: Manifest, flag: str) -> list[str]:
    earlier_values = manifest.words_after(f"--{re.escape(flag)}=")[:-1]
    return [*earlier_values, manifest.flag(flag)]


def _check_quota(host: ManifestHost, change: ManifestChange, pod: StaticPod) -> Iterator[RevertObjection]:
    """Yield an objection if the database exceeds the former manifest's quota, or comes close to it.

    One member above its quota raises NOSPACE for all members. The peers' sizes count too, because a member that is
    behind grows to their size.
    """
    quota = host_config.member_config(pod, host.target.node.paths.manifests).quota
    if not quota:
        return
    writable_sizes = [status.db_size for status in host.statuses if status.leader and not status.alarms]
    database = max(host.database_size(pod.data_dir) if pod.data_dir else 0, min(writable_sizes, default=0))
    keeps_quota = bool(change.present.text) and pod.flag(_QUOTA_FLAG) == change.present.flag(_QUOTA_FLAG)
    saw = f"{change} gives etcd a quota of {size(quota)}, and the database has {size(database)}"
    do = f"raise --{_QUOTA_FLAG} in that copy, or correct the present manifest"
    if database >= quota:  # a cluster that is full with either manifest must start before it can be compacted
        yield RevertObjection(
            QUOTA, f"{saw}: all writes would fail", do, blocks=bool(writable_sizes) or not keeps_quota
        )
    elif database >= 0.8 * quota and not keeps_quota:
        yield RevertObjection(QUOTA, f"{saw}: writes may soon fail", do, blocks=False)


def _check_has_data(host: ManifestHost, subject: str, pod: StaticPod) -> Iterator[RevertObjection]:
    log = pod.wal_dir or f"{pod.data_dir}/member/wal"
    if not pod.data_dir or pod.wal_dir is None:
        yield RevertObjection(
            DESTROYS, f"{subject}: etcd's data would be on no volume of the host", "correct that manifest"
        )
    elif not host.has_wal(log):
        saw = f"{subject}: {log} has no write-ahead log, so etcd might start an empty cluster"
        yield RevertObjection(
            DESTROYS, saw, "name the directory that has the data; if there is none, type `runbook triage`"
        )


def _rival_data_dirs(host: ManifestHost, change: ManifestChange, data_dir: str) -> list[str]:
    """Return the other directories that etcd may have used last: without a valid manifest, those written later."""
    if present := change.present.pod:
        return [present.data_dir] if present.data_dir and present.data_dir != data_dir else []
    newer = host.newer_databases(data_dir, change.present.words_after("path:"))
    return [directory for directory in newer if host.position(directory) != host.position(data_dir)]


def _check_peers(host: ManifestHost, change: ManifestChange, pod: StaticPod) -> Iterator[RevertObjection]:
    """Yield an objection if the former manifest would take one member of several back to other data.

    A member must not forget what it has acknowledged to its peers, nor serve a cluster of its own beside them.
    """
    if not pod.data_dir:
        return
    saw = describe_other_data(host, change)
    if not saw:
        return
    used = filter(None, map(host.position, _rival_data_dirs(host, change, pod.data_dir)))
    former = host.position(pod.data_dir)
    former_members = former.members.values() if former else ()
    known = {url for peer in former_members for url in peer.peer_urls}
    peers = {url for node in host.target.plan.members if node.name != host.target.name for url in node.peer_urls}
    has_served_with_peers = any(position.applied and len(position.members) > 1 for position in used)
    knows_no_peer = bool(peers) and not peers & known
    if has_served_with_peers or knows_no_peer:
        source = f"member://{host.target.name}?dir={pod.data_dir}/member"
        do = f"correct the hostPath in the copy, or `replace` the member; to serve the former data, restore {source}"
        yield RevertObjection(OTHER_DATA, f"{saw}; one member of several cannot go back to other data", do)


def describe_other_data(host: ManifestHost, change: ManifestChange) -> str:
    """Return a sentence with both revisions if etcd would get another data directory; "" if it would not."""
    pod = change.former.pod
    present = change.present.pod
    if change.name != ETCD or not (pod and pod.data_dir):
        return ""

    def describe_state(directory: str) -> str:
        position = host.position(directory)
        return f"revision {position.revision}" if position else "no readable database"

    opening = f"{change} has etcd's data in {pod.data_dir} ({describe_state(pod.data_dir)})"
    if not present:
        rivals = [
            f"{directory} ({describe_state(directory)})" for directory in _rival_data_dirs(host, change, pod.data_dir)
        ]
        return f"{opening}, but {listed(rivals)} was written later" if rivals else ""
    if not present.data_dir:
        return f"{opening}; the present one has it on no volume, so its stop destroys that data for good"
    if present.data_dir != pod.data_dir:
        return f"{opening}, and the present one in {present.data_dir} ({describe_state(present.data_dir)})"
    if present.wal_dir != pod.wal_dir:
        return f"{opening}, with its log in {pod.wal_dir or 'that directory'}, unlike the present one"
    return ""


def _format_series(version: Series) -> str:
    return f"{version[0]}.{version[1]}"


def _check_etcd_version(host: ManifestHost, change: ManifestChange, pod: StaticPod) -> Iterator[RevertObjection]:
    """Yield an objection if the former manifest's etcd may not start on the data, or would upgrade it.

    Etcd exits if its series is below the cluster's series, which is stored in the data (``MustDetectDowngrade``).
    """
    wanted = change.former.series
    present = change.present.series
    position = host.position(pod.data_dir) if pod.data_dir else None
    stored = parse_series(f"{position.series}.0") if position else None
    leave = "leave etcd as it is, by naming only Kubernetes' pods in `components`"
    if not wanted:
        if pod.image not in change.present.text:
            saw = f"{change} has the image {pod.image}, whose name does not show a version that fits the data"
            yield RevertObjection(ETCD_VERSION, saw, f"add the version as a tag, or {leave}")
    elif not stored:
        if wanted != present:
            saw = f"{change} has etcd {_format_series(wanted)}, and the version of the data cannot be read"
            yield RevertObjection(ETCD_VERSION, saw, f"{leave}; `runbook triage --deep` examines the data")
    elif wanted < stored:
        lower = _format_series((stored[0], stored[1] - 1))
        instructions = (
            f"with all members healthy on {_format_series(stored)}, save a snapshot, "
            f"run `etcdctl downgrade validate {lower}` "
            f"and `etcdctl downgrade enable {lower}`, wait until `etcdctl endpoint status -w table` shows the storage "
            f"version {lower} for each, and then revert"
        )
        if stored < (3, 6):
            instructions = (
                "this etcdctl has no downgrade, so restore a snapshot from before the upgrade with the old tools"
            )
        saw = (
            f"{change} has etcd {_format_series(wanted)}, which does not start on this data of {_format_series(stored)}"
        )
        yield RevertObjection(ETCD_VERSION, saw, f"{leave}. To lower its version: {instructions}")
    elif wanted > max(stored, present or stored):
        saw = (
            f"{change} would upgrade etcd from {_format_series(stored)} to {_format_series(wanted)}, "
            "which no rollback undoes"
        )
        yield RevertObjection(ETCD_VERSION, saw, f"upgrade with kubeadm, or {leave}")


def _check_skew(host: ManifestHost, after: Mapping[str, Manifest]) -> Iterator[RevertObjection]:
    """Apply Kubernetes' version skew policy. The tag of an API server that does not serve may be a typo."""
    api = after[API_SERVER].series
    if not api:
        return
    opening = f"{API_SERVER} would have {_format_series(api)}"
    for name in CONTROLLERS:
        controller = after[name].series
        if controller and not 0 <= api[1] - controller[1] <= 1:
            saw = (
                f"{opening} and {name} {_format_series(controller)}, "
                "but a controller needs that minor version or the one before"
            )
            yield RevertObjection(
                SKEW, saw, "revert both to the same version; several entries can name several sources"
            )
    before = host.present[API_SERVER].series
    if api == before:
        return
    kubelet = parse_series(" ".join(host.identity_lines("kubelet")))
    if kubelet and kubelet > api:
        saw = f"{opening}, but the kubelet has {_format_series(kubelet)}, and must not be newer"
        yield RevertObjection(
            SKEW, saw, f"first install the kubelet {_format_series(api)} again, or finish the upgrade"
        )
    present = list(filter(None, (host.present[name].series for name in API_AND_CONTROLLERS)))
    served = before if before and host.is_api_ready() else min(present, default=api)
    if served[1] - api[1] > 1 or api > max([*present, kubelet or served]):
        saw = (
            f"{opening}, but the cluster has {_format_series(served)}, "
            "and a revert can only go back by one minor version"
        )
        yield RevertObjection(
            SKEW, saw, "name a copy of the cluster's version; an older one needs a restore of its snapshot"
        )
    elif before and api < before:
        saw = f"{opening}: if {_format_series(before)} has served, objects of its new or alpha kinds may be unreadable"
        do = "if so, finish the upgrade, or restore the moment before it; no kubelet or kube-proxy may stay newer"
        yield RevertObjection(SKEW, saw, do, blocks=False)
