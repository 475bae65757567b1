"""Causes in the last words of etcd, an API server or a controller. Within a layer, the first row that matches wins.

etcd's messages are those of 3.5 to 3.7 (``etcdmain/etcd.go``, ``etcdserver/bootstrap.go``, ``server.go``,
``corrupt.go``, ``storage/backend``, ``storage/wal``), of raft's ``log.go``, and of bbolt.
"""

from runbook.control_plane.facts.cause import FILE_PATTERN, FLAG_PATTERN, NEEDS_TO_START, Cause, Cure, Layer, LogKind

CERTIFICATE_UNUSABLE = Cause(
    id="certificate-unusable",
    layer=Layer.CERTIFICATES,
    title="A service cannot use a certificate or a key",
    remedy="put the certificate and its key back, or issue them with `kubeadm init phase certs` or the cluster's "
    "installer",
    prevents=NEEDS_TO_START,
    subject=FILE_PATTERN,
    pattern=r"tls: |x509: |\.(?:crt|key|pem|pub)\W*: no such file|failed to (?:set up TLS|create TLS listener)"
    "|does not contain (?:any|a) valid RSA or ECDSA",
    found_in=(LogKind.SERVICE,),
    symptoms=("tls: failed to find any PEM data",),
)
VERSION_MISMATCH = Cause(
    id="version-mismatch",
    layer=Layer.ETCD,
    title="This version of etcd cannot run on the member's data, or in its cluster",
    remedy="put the version of etcd back that last ran on this data",
    pattern="invalid downgrade|cannot be downgraded|incompatible with current running cluster"
    "|illegal v2store content|cannot detect storage schema version"
    r"|version \W*[\d.]+\W* is not supported|too many learner members in cluster",
    found_in=(LogKind.SERVICE,),
    symptoms=("cluster cannot be downgraded",),
)
DIFFERS_FROM_PEERS = Cause(
    id="differs-from-peers",
    layer=Layer.ETCD,
    title="etcd ends because its data differs from its peers'",
    remedy="name all hosts with --host: the member that exits may be the one with the right data",
    pattern="found data inconsistency with peers",
    found_in=(LogKind.SERVICE,),
    symptoms=("found data inconsistency with peers",),
)
MEMBER_REMOVED = Cause(
    id="member-removed",
    layer=Layer.ETCD,
    title="etcd ends because it was removed from its cluster",
    remedy="replace the member",
    cured_by=(Cure.REPLACE, Cure.SURVIVOR, Cure.SNAPSHOT),
    pattern="has been permanently removed from the cluster",
    found_in=(LogKind.FAREWELL,),
    symptoms=("the member has been permanently removed from the cluster",),
)
CANNOT_JOIN = Cause(
    id="cannot-join",
    layer=Layer.ETCD,
    title="An etcd without data cannot join its cluster",
    remedy="compare initial-cluster in etcd's settings with `etcdctl member list`",
    pattern="has already been bootstrapped|cannot fetch cluster info from peer urls|error validating peerURLs",
    found_in=(LogKind.SERVICE,),
    symptoms=("has already been bootstrapped", "member count is unequal"),
)
DATABASE_DAMAGED = Cause(
    id="database-damaged",
    layer=Layer.ETCD,
    title="etcd ends because its database is damaged",
    remedy="replace the member, or restore the cluster if no majority is sound",
    cured_by=(Cure.REPLACE, Cure.SURVIVOR, Cure.SNAPSHOT),
    pattern="failed to recover v3 backend from snapshot|failed to find database snapshot file"
    "|does not match with snapshot|of the backend is missing|is older than snapshot index|invalid database"
    "|checksum error|invalid meta pages|freepages: failed to get all reachable pages|invalid page type"
    r"|invalid freelist page|page \d+ already freed|above high water mark|Page expected to be"
    "|failed to unmarshal mvccpb|with an unexpected smaller revision|failed to restore mvcc store",
    found_in=(LogKind.FATAL,),
    symptoms=("failed to find database snapshot file", "freepages: failed to get all reachable pages"),
)
LOG_DAMAGED = Cause(
    id="log-damaged",
    layer=Layer.ETCD,
    title="etcd ends because its write-ahead log is damaged",
    remedy="replace the member, or restore the cluster if no majority is sound",
    cured_by=(Cure.REPLACE, Cure.SURVIVOR, Cure.SNAPSHOT),
    pattern="crc mismatch|failed to (?:read|repair) WAL|wal: (?:file not found|snapshot|slice bounds|conflicting)"
    r"|max entry size limit exceeded|do not increase continuously|tocommit\(\d+\) is out of range"
    r"|state\.commit \d+ is out of range|conflict with committed entry",
    found_in=(LogKind.FATAL,),
    symptoms=("walpb: crc mismatch", "Was the raft log corrupted, truncated, or lost?"),
)
FIRST_START_PATTERN = "couldn't find local name|but missing from --initial-|has duplicate url"
"""What etcd says of --initial-cluster. It checks that flag only while it has no data."""
FLAG_INVALID = Cause(
    id="flag-invalid",
    layer=Layer.PODS,
    title="A service refuses one of its flags",
    remedy="correct that flag",
    prevents=NEEDS_TO_START,
    subject=FLAG_PATTERN,
    pattern="flag provided but not defined|unknown (?:shorthand )?flag|invalid (?:boolean )?value "
    "|failed to verify flags"
    f"|{FIRST_START_PATTERN}|conflicting environment variable"
    "|invalid argument .* flag|flag needs an argument|bad flag syntax|does not take any arguments|is a required flag"
    "|unrecognized feature gate|cannot set feature gate|admission-plugins plugin .* is unknown|is not a valid mode"
    "|--[a-z-]+ (?:must|can ?not|should) ",
    found_in=(LogKind.SERVICE,),
    symptoms=("unknown flag", "flag provided but not defined"),
)
CONTROLLER_FAILS = Cause(
    id="controller-fails",
    layer=Layer.PODS,
    title="A controller cannot start, which ends the controller manager",
    remedy="correct the flag or the object that the error names",
    pattern="(?i:error (?:building|starting) controllers)(?!.*(?:connection refused|deadline|canceled|timeout|EOF))",
    found_in=(LogKind.SERVICE,),
    symptoms=("Error starting controllers", "failed to mark cidr as occupied for node"),
)
DEPENDENCY_WAS_DOWN = Cause(
    id="dependency-was-down",
    layer=Layer.PODS,
    title="A service has ended because etcd or the API server did not answer",
    remedy="start it again once etcd and the API server answer",
    cured_by=(Cure.RESTART,),
    pattern="(?i:leaderelection lost|error creating leases|error creating storage factory)"
    "|failed to wait for apiserver being healthy|error retrieving resource lock",
    found_in=(LogKind.SERVICE,),
    symptoms=(
        "leaderelection lost",
        "Error creating leases: error creating storage factory: context deadline exceeded",
    ),
)
FILE_MISSING = Cause(
    id="file-missing",
    layer=Layer.PODS,
    title="A service does not find a file that its settings name",
    remedy="put the file back, or correct its path; a pod sees only the files in its volumes",
    pattern="no such file or directory|: is a directory",
    found_in=(LogKind.SERVICE,),
    symptoms=("no such file or directory",),
)
CONFIG_INVALID = Cause(
    id="config-invalid",
    layer=Layer.PODS,
    title="A service cannot parse a file that its settings name",
    remedy="correct that file",
    pattern="loading audit policy file|error while parsing file|error decoding encryption provider"
    r"|error loading config file"
    r"|failed to (?:read plugin config|load auth\w+ config)|invalid configuration|strict decoding error|yaml: line \d",
    found_in=(LogKind.SERVICE,),
    symptoms=("loading audit policy file", "error while parsing file"),
)
ETCD_UNREACHABLE = Cause(
    id="etcd-unreachable",
    layer=Layer.PODS,
    title="An API server cannot connect to an etcd that serves",
    remedy="correct --etcd-servers, or the certificates with which the API server logs in to etcd",
    pattern="createTransport failed.*(?:connection refused|no such host|no route to host|x509: |tls: |server preface)",
    symptoms=("grpc: addrConn.createTransport failed to connect",),
)
UNKNOWN = Cause(
    id="unknown",
    layer=Layer.PODS,
    title="A service fails for a reason that the catalogue lacks",
    remedy="correct the cause that its log names",
    symptoms=("CrashLoopBackOff",),
)
LOGS_ERRORS = Cause(
    id="logs-errors",
    layer=Layer.PODS,
    title="A service runs without doing its work, and nothing else shows why",
    remedy="correct the cause that its log names; after a start, it needs a minute",
    is_fallback=True,
)
