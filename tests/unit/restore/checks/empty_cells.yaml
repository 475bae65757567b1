# Why an operation lacks a check; see test_guard_table.py. Keys are checks, and below them operations.
# `rollback` is one that restores the old data. `restores`, `repairs` and `joins` stand for several operations.

# The hosts and their programs
Distribution:
  rollback: The run has restored these hosts, so they belong to no other distribution.
  newMachines: NewMachines refuses a host with pods, or with the ports of a control plane in use.
  repairs: A repair knows etcd only by the plan's manifest, unit and certificates, which such a host lacks.
Locks:
  rollback: The rollback takes the locks again before its first step.
OtherJobs:
  clearAlarm: It stops no member and moves no file.
  fence: It moves no data, and wrong data must stop serving at once.
Tools EtcdTools StepCommands ClientCertificate:
  rollback: The run's first checks have tried the programs, and its directory keeps etcd's.
  repairs: RepairFiles, RepairRoom and Renewal look for the programs, and Quorum tries etcdctl where a step needs it.
Tools:
  newMachines: MachinePrograms takes the same inventory.
StepCommands ClientCertificate:
  newMachines: There is no server to try, and the run issues the certificates.
EtcdVersion NewerVersions:
  rollback: The old data returns to the etcd that wrote it.
EtcdVersion:
  newMachines: All hosts get the bundle's image, whose tools the run takes by default.
  repairs: No tool writes etcd's files. NewcomerFits compares a newcomer's server with the cluster's.
KubeletActive Runtime RuntimeAfterUpload KubeletObeys:
  newMachines: The run sets the kubelet up, and NewMachines asks the runtime.
  repairs: A repair starts the runtime and the kubelet where it needs them, which is the cure.
ServicesStart:
  newMachines: The run writes the manifests and sets the kubelet up. NewMachines looks at the kernel.
  clearAlarm prepareRestore: It waits for no service to start.
KubeletObeys ApiAddress Webhooks LocalScripts:
  rollback: It only informs, and the run's question has done so.
StepSyntax:
  rollback: It runs only undos, for which the check only warns.
  repairs: A repair has no steps of its own.
WorkspacePrograms ToolArchitecture:
  rollback: It runs its programs in that directory while it prepares, before anything is stopped.
Workers WorkersInPlan:
  newMachines: No API server can say beforehand which Nodes work.
  repairs: Only a move waits for workers, which may have lost the API before it.

# The network
PeerNames:
  newMachines: BundleFits requires IP addresses in the peer URLs.
PeerNames PeerPorts:
  renewCertificates clearAlarm remove fence: No member has to find its peers anew.
  prepareRestore: No member has to serve, and the restore has this check.
Listeners ListenersAfterUpload:
  newMachines: NewMachines refuses any listener on these ports.
Listeners:
  clearAlarm prepareRestore: It waits for no port.
  fence: It stops what it can at once, and then halts if a port stays open.
ListenersAfterUpload:
  repairs: Without crictl, Listeners judges by the names of the processes.
LoginAddress:
  newMachines: NewMachines requires hosts without manifests, so no pod holds an address there.
ApiAddress:
  newMachines: The plan names the endpoint, and the hosts have no kubeconfig yet.
  repairs: It concerns the outage of all API servers. Quorum warns if a repair stops the last one.

# The services' settings
Manifests PodNames EtcdManifest EtcdFlags EtcdUnit ApiServerManifest HostPath:
  rollback: The files are compared with the run's copies, and a changed one is judged before it is accepted.
Units:
  rollback: The run itself may hold the units, and their files are compared with its copies.
Manifests OtherManifests PodNames EtcdManifest EtcdFlags EtcdUnit Units ApiServerManifest:
  newMachines: NewMachines requires hosts without manifests, and BundleFits judges those of the bundle.
Manifests EtcdManifest EtcdFlags EtcdUnit Units:
  repairs: RepairFiles, RepairSettings and RepairUnit judge the same, as it will be after the repair's own edit.
ApiServerManifest:
  repairs: Each API server stays with the etcd that it has. Listeners judges its port where it is stopped.
PodNames:
  restart prepareRestore: It stops a pod only to mend etcd.yaml, and moves no data.
  clearAlarm: It stops no pod.
  fence: It hides the manifests at once, and is judged by the closed ports.
OwnData WholeLog:
  restores joins: The members start on new data.
  clearAlarm remove fence: It starts no member.
RepairFiles RepairSettings RepairUnit:
  restores: The checks of manifests, units and the bundle judge the same.
  clearAlarm: It only sends requests to members that serve.
  fence: It takes the files in any state, and starts no member. Without crictl, its step halts and says so.

# Certificates and keys
Certificates NamedCertificates SameCertificates Chain SnapshotsCluster BackupsCluster Encryption:
  newMachines: All hosts get their CAs and keys from the bundle, which BundleFits compares with the snapshot.
Certificates NamedCertificates SameCertificates Chain:
  repairs: MemberCertificates judges the members that are started, without what a renewal cures.
MemberCertificates:
  restores: Certificates, SameCertificates, Chain and BundleFits judge all hosts.
  clearAlarm remove fence: It starts no member.
  prepareRestore: No member has to serve, and the restore checks the certificates.
Renewal:
  restores restart clearAlarm remove joins prepareRestore fence: It signs no certificate again.
  readdress reissueCertificates: Signing tries the certificates, and judges the clock.

# Disks
DiskSpace Quota:
  repairs: They measure a snapshot. RepairRoom and NewcomerFits measure the running database.
RepairRoom:
  restores: DiskSpace measures the snapshot.
  restart renewCertificates prepareRestore fence: Only keepHistory copies a database, and its step measures first.
DataDisk:
  rollback: It requires this run's data in place on each host, which a missing mount would hide.
OpenDatabase:
  newMachines: No etcd runs there.
  clearAlarm: It stops no member.
DataDirectory:
  newMachines: NewMachines requires that there is no data.
  restart renewCertificates clearAlarm prepareRestore fence: It moves no data.
HostPath OldDirectory:
  newMachines repairs: It does not have the strategy new-directory.
OldDirectory:
  rollback: The restore has already set that directory aside.
Ownership OwnerExists:
  rollback: The data gets its owner as in the restore, and before anything is stopped.
  repairs: etcd writes its own data. ServicesStart tests the access of its user.
Ownership:
  newMachines: There is no old data whose owner would be copied.
WayBack KeptServer:
  rollback: It has read the kept data by then, or failed without a change.
  newMachines repairs: Its rollback restores no data.

# The snapshot
FollowedLogEnd SnapshotChoice SourceOld SnapshotWhole SnapshotContent KnownObjects SnapshotsCluster BackupsCluster Token Bump:
  rollback: It makes its snapshot of the cluster's own kept data, and sets token and revision itself.
  repairs: It restores no snapshot.
ClusterInUse NewerDisk:
  rollback: It returns to data that this run has set aside, and `--discard-writes` is the consent for the loss.
  newMachines: NewMachines requires that there is no data.
  repairs: It restores no snapshot. NewerData compares the disks that a repair replaces.
SnapshotCa:
  rollback: The old data has run with these hosts' CA.
  newMachines: All hosts get their CAs from the bundle, which BundleFits compares with the snapshot.
SnapshotCa SnapshotUsers:
  repairs: It restores no snapshot.
Encryption:
  repairs: It restores no snapshot, and changes no API server's keys.
RestoreNeeded WhatIsLost:
  rollback: Its own question says what is discarded.
  repairs: It keeps the data that the cluster serves.
Protection:
  rollback: It brings the old data back exactly as it was.
  repairs: It keeps the data that the cluster serves.
NewerData:
  restores: WhatIsLost, and the rollback's question, name the writes that are lost.
  restart renewCertificates clearAlarm prepareRestore fence: It sets no data aside.
SudoRecords:
  rollback: Every command warns at its first recorded session.
ClusterApi:
  restore newMachines: ClusterApiRestore asks the same, and reads the snapshot too.
  clearAlarm: It stops no service, and changes no member.
  prepareRestore: The restore that follows has this check.
ClusterApiRestore:
  repairs: It restores no snapshot. ClusterApi asks the API servers.
ClusterApi ClusterApiRestore:
  rollback: Its prompt comes before its checks, and names the Cluster that the run has found.
RestoredControllers:
  rollback: It brings back the controllers as they were before the restore, with the data that they had worked on.
  repairs: It restores no snapshot, so a controller that was paused stays paused.
AdmissionWebhooks:
  rollback: It brings back the webhooks that the cluster had before the restore.
  repairs: It restores no snapshot, so the webhooks and their pods stay as they are.
RestoreNeeded:
  newMachines: OldClusterGone refuses while the old cluster answers.

# The members
Members ControlPlaneNodes ApiServersListed Peers:
  repairs: It founds no cluster, so a host outside the plan stays in the same one. Quorum counts its member.
Members ControlPlaneNodes ApiServersListed:
  newMachines: The hosts have no etcd and no API server to ask. OldClusterGone looks for the old ones.
ControlPlaneNodes:
  rollback: Members, Peers and ApiServersListed find a control plane that has joined since.
Quorum SameData NewcomerFits BlankHosts:
  restores: All members begin anew from one snapshot, and none joins.
AlarmsBefore:
  restores: Any alarm fails the verification of a restore.
SameData:
  restart renewCertificates prepareRestore fence: It copies no member's data, and disarms no alarm.
NewcomerFits BlankHosts:
  restart renewCertificates clearAlarm remove prepareRestore fence: No member joins.
FenceSafe:
  restores restart renewCertificates clearAlarm remove joins prepareRestore: It fences no host.
StaysFenced:
  restores joins: The host gets other data, which is what lifts a fence.
  clearAlarm remove prepareRestore fence: It waits for no service of a fenced host.

# Former manifests
FormerManifests:
  restores restart renewCertificates clearAlarm remove joins prepareRestore fence readdress reissueCertificates: It takes no former manifest.
PodNames ServicesStart RepairFiles RepairSettings RepairUnit MemberCertificates:
  revertManifests: They would judge the faulty manifests. FormerManifests judges those that replace them.
Listeners PeerNames PeerPorts:
  revertManifests: It waits for no closed port, and the member keeps its place among its peers.
DataDirectory RepairRoom NewerData SameData NewcomerFits BlankHosts Renewal FenceSafe:
  revertManifests: It moves no data, changes no member, signs nothing, and fences no host.

# New machines
NewMachines MachinePrograms OldClusterGone BundleFits:
  restore rollback repairs: It uses no bundle, and the cluster keeps its hosts. BlankHosts judges an empty newcomer.
EndpointServed:
  restore rollback repairs: No step waits for the endpoint. If the plan changes it, Moved tries it at the end.

DataInPlace:
  restore: WayBack identifies the data that it reads, and the last look adds this check.
  rollback: It replaces only data that the run has put in place, and the last look adds this check.
  newMachines: They have no data.

# Addresses and new pairs
NewAddresses Signing:
  rollback: The hosts keep the addresses and the certificates that they have.
  newMachines: kubeadm issues the files for each machine's own address.
  restart renewCertificates clearAlarm remove joins prepareRestore fence revertManifests: No address and no name in a certificate changes.
MovesAlone:
  restores: Peers is the same check.
  restart renewCertificates reissueCertificates clearAlarm remove joins prepareRestore fence revertManifests: No address changes.
NewAddresses:
  reissueCertificates: No address changes.
Reissuable:
  restores restart renewCertificates readdress clearAlarm remove joins prepareRestore fence revertManifests: It replaces no key and no CA.
MemberCertificates PeerNames PeerPorts:
  reissueCertificates: It replaces the files that would keep a member from its peers, and Reissuable judges the CAs.
RepairRoom SameData:
  reissueCertificates: It sends no request to etcd.
DataDirectory NewerData NewcomerFits BlankHosts FenceSafe:
  readdress reissueCertificates: Each member keeps its data, none joins, and none is fenced.
