"""Causes in a host's operating system. The patterns are the words of strerror and of the kernel."""

from runbook.control_plane.facts.cause import NEEDS_TO_START, Cause, Cure, Layer, LogKind, Need, ProblemSeverity
from runbook.control_plane.facts.causes.consequences import ETCD_EFFECTS, KUBELET_EFFECTS, NODE_EFFECTS

DISK_FULL = Cause(
    id="disk-full",
    layer=Layer.HOST,
    title="A disk has no free space, or no free inodes",
    remedy="free space and inodes on the disk; delete none of etcd's files",
    cured_by=(Cure.RESTART,),
    prevents=frozenset({Need.WRITE_DATA}),
    explains=("no-space", "unknown", "kubelet-fails", "runtime-fails", *KUBELET_EFFECTS),
)
DISK_NEARLY_FULL = Cause(
    id="disk-nearly-full",
    layer=Layer.HOST,
    title="A disk is so full that the kubelet evicts pods and deletes images",
    remedy="free space and inodes on the disk; delete none of etcd's files",
    severity=ProblemSeverity.RISK,
    symptoms=("The node was low on resource: ephemeral-storage",),
)
NO_ROOM_FOR_COPY = Cause(
    id="no-room-for-copy",
    layer=Layer.HOST,
    title="etcd's disk has no room for the second database that a replacement or a restore writes",
    remedy=DISK_FULL.remedy,
    severity=ProblemSeverity.RISK,
    cured_by=DISK_FULL.cured_by,
)
NO_SPACE = Cause(
    id="no-space",
    layer=Layer.HOST,
    title="A service has ended because a disk was full",
    remedy="free space and inodes on the disk; delete none of etcd's files",
    pattern="no space left on device|disk quota exceeded",
    found_in=(LogKind.SERVICE, LogKind.POD, LogKind.DAEMON),
    symptoms=("no space left on device",),
)
DISK_READ_ONLY = Cause(
    id="disk-read-only",
    layer=Layer.HOST,
    title="A file system is read-only",
    remedy="read `dmesg` for the reason, repair the disk, and mount it read-write",
    prevents=frozenset({Need.WRITE_DATA}),
    explains=("disk-fails", "permission-denied", "unknown", *KUBELET_EFFECTS),
    symptoms=("read-only file system",),
)
DISK_FAILS = Cause(
    id="disk-fails",
    layer=Layer.HOST,
    title="A disk or its file system has errors",
    remedy="repair the disk or its file system; `dmesg` shows the kernel's errors",
    prevents=NEEDS_TO_START | {Need.WRITE_DATA},
    pattern="input/output error|read-only file system|structure needs cleaning"
    "|I/O error|EXT4-fs error|Remounting filesystem read-only|XFS .*(?:[Cc]orruption|Shutting down)",
    found_in=(LogKind.SERVICE, LogKind.POD, LogKind.DAEMON, LogKind.KERNEL),
    symptoms=("input/output error", "structure needs cleaning"),
)
DISK_HANGS = Cause(
    id="disk-hangs",
    layer=Layer.HOST,
    title="The kernel reports a process that has waited minutes for a disk",
    remedy="check the disk and the storage behind it",
    severity=ProblemSeverity.RISK,
    pattern=r"blocked for more than \d+ seconds",
    found_in=(LogKind.KERNEL,),
    symptoms=("task etcd blocked for more than 120 seconds",),
)
PERMISSION_DENIED = Cause(
    id="permission-denied",
    layer=Layer.HOST,
    title="A service may not use one of its files",
    remedy="correct the owner, mode or SELinux label of that file",
    pattern="[Pp]ermission denied|operation not permitted",
    found_in=(LogKind.SERVICE, LogKind.POD, LogKind.DAEMON),
    symptoms=("permission denied", "status=200/CHDIR"),
)
OUT_OF_MEMORY = Cause(
    id="out-of-memory",
    layer=Layer.HOST,
    title="A service was killed for lack of memory",
    remedy="give the host more memory, or raise the service's limit",
    pattern="cannot allocate memory|[Oo]ut of memory|OOM-?[Kk]illed|memory limit too low|unable to set memory limit",
    found_in=(LogKind.SERVICE, LogKind.POD, LogKind.DAEMON, LogKind.KERNEL),
    symptoms=("OOMKilled",),
)
MEMORY_LOW = Cause(
    id="memory-low",
    layer=Layer.HOST,
    title="A host has hardly any memory left",
    remedy="stop other processes, or give the host more memory",
    severity=ProblemSeverity.RISK,
)
OVERLOADED = Cause(
    id="host-overloaded",
    layer=Layer.HOST,
    title="A host is so busy that requests time out",
    remedy="reduce the load, or use longer timeouts",
    also_explains=lambda overload, other: overload.host in other.overloaded_hosts,
)
LIMIT_REACHED = Cause(
    id="limit-reached",
    layer=Layer.HOST,
    title="A limit on open files, inotify instances or processes is reached",
    remedy="raise the limit: fs.inotify.max_user_instances or kernel.pid_max, or systemd's LimitNOFILE or TasksMax",
    pattern="too many open files|failed to create new OS thread|pthread_create failed",
    found_in=(LogKind.SERVICE, LogKind.POD, LogKind.DAEMON),
    symptoms=("too many open files",),
)
ADDRESS_MISSING = Cause(
    id="address-missing",
    layer=Layer.HOST,
    title="A host lacks an address that its services are configured with",
    remedy="give the host the address that the service's settings name, or correct them; see the repair `readdress`",
    pattern="cannot assign requested address",
    found_in=(LogKind.SERVICE, LogKind.DAEMON),
    symptoms=("bind: cannot assign requested address",),
)
PORT_IN_USE = Cause(
    id="port-in-use",
    layer=Layer.HOST,
    title="Another process holds a service's port or files, or etcd's own settings use a port twice",
    remedy="end the other process that holds the port or the files; `ss -ltnp` names it",
    prevents=NEEDS_TO_START,
    pattern="address already in use|file already locked",
    found_in=(LogKind.SERVICE, LogKind.DAEMON),
    symptoms=("bind: address already in use",),
)
NO_DEFAULT_ROUTE = Cause(
    id="no-default-route",
    layer=Layer.HOST,
    title="A service cannot choose its address, because the host has no default route",
    remedy="give the host a default route",
    pattern="no default routes? found|unable to select an IP from default routes",
    found_in=(LogKind.SERVICE, LogKind.DAEMON),
    symptoms=('no default routes found in "/proc/net/route"',),
)
HOSTNAME_CHANGED = Cause(
    id="hostname-changed",
    layer=Layer.HOST,
    title="A host's name is not that of its Node",
    remedy="give the host its former hostname with `hostnamectl set-hostname`, and type `systemctl restart kubelet`",
    explains=(*NODE_EFFECTS, "node-missing"),
    pattern="is not allowed to modify node|can only access node lease with the same name"
    "|cannot read .*only its own Node",
    found_in=(LogKind.KUBELET,),
    symptoms=("can only access node lease with the same name as the requesting node",),
)
CLOCK_WRONG = Cause(
    id="clock-wrong",
    layer=Layer.HOST,
    title="A clock is too far off to judge or sign certificates",
    remedy="correct the wrong clock, on the host or on this machine, before you renew any certificate",
    prevents=frozenset({Need.SIGN}),
    explains=("certificate-expired", "kubelet-expired", "certificate-premature", "certificate-unusable", *ETCD_EFFECTS),
    symptoms=("x509: certificate has expired or is not yet valid",),
)
CLOCK_DIFFERS = Cause(
    id="clock-differs",
    layer=Layer.HOST,
    title="A host's clock differs from this machine's",
    remedy="synchronize both clocks, with chrony or systemd-timesyncd",
    severity=ProblemSeverity.RISK,
    symptoms=("prober found high clock drift",),
)
