"""The keys of ``facts.json``. They stay when a field is renamed, so that saved facts still open."""

from runbook.base.plain_data import Form, Forms
from runbook.control_plane.facts.records import (
    Facts,
    HostFacts,
    certificates,
    client,
    etcd,
    gaps,
    kubelet,
    machine,
    member,
    nodes,
    overload,
    services,
    snapshot,
)
from runbook.control_plane.supervisors import observation
from runbook.hosts.programs.etcd import EndpointStatus
from runbook.hosts.programs.host_config import SettingPlace
from runbook.hosts.programs.identity import Setup
from runbook.hosts.programs.member_database import StoredMember
from runbook.plan import plan
from runbook.plan.kept_files import KeptDirectory
from runbook.snapshots.members.recovery.note_texts import PassedOver

FORMS: Forms = {
    Facts: Form("hosts not_checked etcd kubeadm_version line blockers", when_set="overloads"),
    HostFacts: Form(
        "place machine disks kubelet services logged certificates member api routes requests nodes usage former",
        when_set="kept damaged_keys",
        left_out="setup roster registered kubeadm data named_file secrets backups inventory unseen overload",
    ),
    certificates.Certificates: Form("now files not_renewable", when_set="not_links"),
    certificates.Credential: Form(
        "role path kind service needed renew key ca hosts lost unreadable not_before not_after names subject "
        "fingerprint for_clients public_keys own_key key_sum key_fits signed trusts_server server"
    ),
    client.ApiState: Form(
        "ready said failed_checks admin_error etcd wrong_port reads_secrets secret_error lacks_keys_flag"
    ),
    client.RequestAttempt: Form("what error"),
    client.Routes: Form("direct proxied"),
    client.Route: Form("role path server error service resolves_to proxy proxy_from"),
    client.ClusterRequests: Form("attempts fail_closed unavailable kubelet_error"),
    client.AdmissionWebhook: Form("name configuration service lacks_pods"),
    snapshot.FoundCopy: Form(
        "source kind state reason revision last_write chosen count lacks snapshot unplanned_host",
        when_set="in_doubt strangers given_up older",
        zero_if_unknown="revision",
    ),
    snapshot.UnreadSource: Form("url why is_damaged", when_set="was_found"),
    snapshot.SearchedPlace: Form("place saw limit", left_out="slow_places"),
    etcd.ClusterFacts: Form(
        "members voters snapshot survivor complete alarms compacted logged deletions found roster unconfigured "
        "began_empty log_lacks_writes setup dispute histories rivals compared set_aside kept other_source replay "
        "voters_at_start unnamed empty_snapshot saved_since stacked clients silent_hosts not_checked no_plan notes "
        "passed_over failed_logins copies searched",
        when_set="undecided unexplained needs_restore before_deletion last_history unread_source forked",
    ),
    etcd.MemberFacts: Form(
        "node data why id revision has_database has_workloads answers serves bare refusal own_writes blamed "
        "unexamined misplaced fault unverified unread absent learner started hash"
    ),
    etcd.StartRefusal: Form("cause line may_be_outdated"),
    etcd.Advice: Form("id says remedy command does"),
    etcd.NamespaceDeletion: Form(
        "namespace revision time later key in_wide_range", when_set="range_start range_end key_count"
    ),
    etcd.MemberListEntry: Form("id name peer_urls learner"),
    etcd.CompetingHistory: Form(
        "hosts read_from unread revision last_write age_seconds newest_object only different log_lacks_writes "
        "if_chosen longer_logs"
    ),
    etcd.LastHistory: Form("hosts others_had"),
    etcd.ObjectSample: Form("count kinds names"),
    etcd.SetAsideMemberData: Form("member directory revision why"),
    etcd.OtherSource: Form("url revision what loses has_log members passed_over", zero_if_unknown="revision"),
    etcd.UnnamedMember: Form("host says shares_cluster peer_hosts source"),
    gaps.NotChecked: Form("id host why"),
    kubelet.Kubelet: Form(
        "daemon runtime version complaints config_file config_error static_pod_path refuses_swap drivers_differ "
        "has_own_name plugin_errors"
    ),
    kubelet.Daemon: Form("unit load state at_boot age restarts failure last_words frozen"),
    kubelet.Complaint: Form("line service ago"),
    machine.MachineFacts: Form(
        "hostname addresses clock memory memory_available swap_on swap_at_boot kernel_log keepalived_ips",
        when_set="kube_vip_addresses",
    ),
    KeptDirectory: Form("path run age"),
    machine.Disks: Form("disks database former"),
    machine.FileSystem: Form("use directory mount size free inodes free_inodes read_only error device number"),
    machine.DatabaseFile: Form("directory size ago"),
    services.FormerManifestChoice: Form("node chosen refused other_data"),
    services.FormerManifest: Form("component path saved_ago version present_version is_on_host"),
    member.MemberState: Form(
        "status said peers metrics quota logged_sync", when_set="was_silent_at_first", left_out="answer"
    ),
    member.PeerConnection: Form("member host port error refused"),
    member.MemberMetrics: Form(
        "uptime leader_changes syncs sync_seconds syncs_over_64ms syncs_over_512ms pending recent_sync"
    ),
    member.DatabaseUsage: Form("kinds complete"),
    member.KindUsage: Form("prefix keys size written"),
    nodes.Nodes: Form("nodes leaders watched pods_error"),
    nodes.NodeState: Form("name host control_plane ready since why pressures lease addresses placeholder ignored_pod"),
    nodes.LeaderLease: Form("service lease renewed"),
    overload.Overload: Form("address load first_timeout lasting_timeouts patient_triage"),
    overload.Load: Form("cores average cpu_pressure memory_pressure io_pressure"),
    gaps.Blocker: Form("way id host saw do commands", when_set="if_ignored"),
    services.Services: Form(
        "services runtime_error blank upgrade_backup upgrade_left fenced dangers forces_new_cluster config_file",
        when_set="setting_places listen_peer_urls refusals",
        left_out="slow_places",
    ),
    SettingPlace: Form("name spelling files"),
    services.LoggedError: Form("service line goes_on"),
    snapshot.SnapshotCandidate: Form(
        "url sha256 revision raw members damage hints marked_empty unread absent searched store size recipients",
        when_set="newer_copies cluster shared is_database least_revision other_revisions unreadable older_copies",
    ),
    plan.NewerCopy: Form("source revision last_write", when_set="other_cluster"),
    snapshot.StoreState: Form("url newest trouble failed listed option"),
    EndpointStatus: Form(
        "endpoint cluster_id member_id revision raft_term raft_index version db_size is_learner leader errors "
        "applied_index"
    ),
    Setup: Form("name key"),
    StoredMember: Form("name peer_urls client_urls"),
    plan.Node: Form("name host peer_urls client_urls ssh paths api_server services"),
    plan.Ssh: Form(
        "user port identity_file known_hosts_file jump sudo connect_timeout transport machine_id",
        left_out="user_is_default command_timeout",
    ),
    plan.Paths: Form("manifests data_dir wal_dir etcd_ca etcd_cert etcd_key kubeconfig workspace"),
    plan.ApiServer: Form("bind_address secure_port"),
    plan.Worker: Form("host ssh paths"),
    PassedOver: Form("names loses"),
    observation.Service: Form(
        "name origin is_unit show_log recent_log halt configured moved_to lookalikes invalid copies changed_ago image "
        "version memory_limit has_host_network listens advertises etcd_urls missing probes at_boot running frozen age "
        "restarts switched_off has_container has_image node_name differences exit log uncontained before_crictl "
        "access flag_error flag_files flag_doubts",
        when_set="port_conflict places",
    ),
    observation.MissingFile: Form("path named_by is_mounted is_volume is_tls wanted found"),
    observation.Access: Form("user owner uid gid denials has_log unknown_user unknown_group untested"),
    observation.Denial: Form("purpose needed lack path uid gid mode"),
    observation.HealthProbe: Form("kind url kills_after is_served status listens_by"),
    observation.Exit: Form("code reason ago lasted fatal telling log"),
}
