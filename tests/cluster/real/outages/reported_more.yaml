# More outages from public threads, chosen without a look at what triage knows. outage.py explains the keys.
#
# The causes are model-labelled: a language model read excerpts of each thread, and no person has checked them.
# "Inferred" marks a cause that the excerpt does not state, "installer unknown" one that does not name kubeadm, and
# "other installer" one from a cluster that kubeadm did not make. "Adapted" says what differs from the thread.
# They are the first hits that differ from each other, from ordinary.yaml and from reported.yaml, and that these hosts
# can show. Each search was for a general symptom; some named the program that is down, and none a cause.

api-port-filtered: # the reporter's own diagnosis
  source: https://github.com/kubernetes/kubernetes/issues/125283
  do: /usr/sbin/iptables-nft -I INPUT ! -i lo -p tcp --dport 6443 -j DROP
  until: k get --raw /readyz && ! curl -sk -m 3 https://10.0.1.2:6443/livez
  undo: /usr/sbin/iptables-nft -D INPUT ! -i lo -p tcp --dport 6443 -j DROP
  names: ['6443', 'firewall|iptables|nftables|filter|\bblock(s|ed)|\bdrop(s|ped)?\b']
volume-name-invalid: # inferred
  source: https://github.com/kubernetes/kubeadm/issues/547
  do: |
    systemctl stop kubelet; mkdir conf
    edit kube-apiserver 's|^  volumes:|&\n  - {name: configMount, hostPath: {path: /etc/kubernetes/conf}}|
      s|^    volumeMounts:|&\n    - {name: configMount, mountPath: /etc/kubernetes/conf}|'
    systemctl start kubelet
  until: journal kubelet 'invalid pod.*configMount' && is_down kube-apiserver
  names: ['api.?server', 'configMount|volumes\[0\]\.name|volume.{0,60}(lower.?case|upper.?case|RFC 1123)']
former-etcd-hangs: # installer unknown
  source: https://github.com/kubernetes/website/issues/39007
  do: |
    pid=$(crictl inspect -o go-template --template '{{.info.pid}}' "$(containers etcd)")
    mkdir -p /var/tmp/former; install /proc/$pid/exe /var/tmp/former/etcd
    flags=$(tr '\0' '\n' < /proc/$pid/cmdline | sed 1d)
    stop_etcd; systemd-run --collect --unit=former /var/tmp/former/etcd $flags
    for n in $(seq 15); do curl -fs -m 1 http://127.0.0.1:2381/readyz && break; sleep 1; done
    systemctl kill --signal=STOP former; end kube-apiserver; systemctl start kubelet
  until: logs etcd 'address already in use'
  undo: stop_etcd; systemctl kill --signal=KILL former || true; systemctl stop former || true; rm -rf /var/tmp/former
  names:
    - 'etcd'
    - '23(79|80).{0,80}(in use|taken|held|occupied)|(holds|occupies|already listens).{0,40}(port|23(79|80))|(another|second|former|leftover|stray|old) etcd process|SIGSTOP|frozen|suspended'
kubeconfig-of-the-former-cluster: # inferred; adapted: it is admin.conf, because these hosts have no copy of it
  source: https://github.com/kubernetes/kubernetes/issues/58582
  do: |
    mkdir former
    openssl req -x509 -newkey rsa:2048 -noenc -days 3650 -subj /CN=kubernetes -keyout former/ca.key -out former/ca.crt
    openssl req -newkey rsa:2048 -noenc -subj /O=kubeadm:cluster-admins/CN=kubernetes-admin -keyout former/admin.key |
      openssl x509 -req -CA former/ca.crt -CAkey former/ca.key -days 365 -out former/admin.crt
    sed -Ei "s|(certificate-authority-data:).*|\1 $(base64 -w 0 former/ca.crt)|
      s|(client-certificate-data:).*|\1 $(base64 -w 0 former/admin.crt)|
      s|(client-key-data:).*|\1 $(base64 -w 0 former/admin.key)|" admin.conf
    rm -r former
  until: admin_gets 'unknown authority'
  names:
    - 'admin\.conf|kubeconfig'
    - '(other|old|former|different|unknown|wrong) (CA\b|(certificate )?authority|cluster)|not (sign|issue|trust)|(\bCA|authority)\b.{0,60}(differs|not match|is not the)'
flag-value-in-quotes: # other installer
  source: https://github.com/kelseyhightower/kubernetes-the-hard-way/issues/552
  do: add_flag kube-apiserver "--runtime-config='api/all=true'"
  until: logs kube-apiserver 'unknown api groups'
  names: ['runtime-config|api/all']
etcd-certificate-lacks-the-address: # installer unknown; adapted: there, the client expects another member's address
  source: https://github.com/kubernetes/kubernetes/issues/72102
  do: sign etcd/server etcd/ca 365 "subjectAltName=DNS:m1,IP:$IP"; end 'etcd|kube-apiserver'
  until: logs kube-apiserver 'valid for.*not 127.0.0.1'
  names:
    - 'etcd|2379'
    - 'certificate|server\.crt'
    - '(not|not (valid |issued )?for|not (name|list|cover|include|contain|have)|lacks|without|missing|mismatch)\W+((the|IP|address|name|SAN)\W+)*127\.0\.0\.1|127\.0\.0\.1.{0,40}(missing|not (in|among)\b)'
etcd-certificate-missing: # other installer
  source: https://github.com/etcd-io/etcd/issues/15725
  do: rm pki/etcd/server.crt; end etcd
  until: logs etcd 'server.crt.*no such file'
  names: ['\bserver\.crt|etcd.{0,20}serv(er|ing) certificate', 'missing|no such file|not exist|not there|not found|lacks|gone|(has|is) no \S*server']
feature-without-its-api: # inferred; kind
  source: https://blog.gitcode.com/e9eda6a6e00b1dd8ebaabcc1387acb07.html
  do: add_flag kube-apiserver --feature-gates=CoordinatedLeaderElection=true
  until: k get ns && k get --raw /readyz/informer-sync 2>&1 | grep -q LeaseCandidate
  names: ['LeaseCandidate|CoordinatedLeaderElection|coordination\.k8s\.io/v1beta1']
aggregated-api-down: # installer unknown; adapted: this version's discovery does not hang for it
  source: https://github.com/kubernetes/kubernetes/issues/82172
  do: |
    k -n kube-system create service clusterip metrics-server --tcp=443
    k create -f - << END
    apiVersion: apiregistration.k8s.io/v1
    kind: APIService
    metadata: {name: v1beta1.metrics.k8s.io}
    spec:
      group: metrics.k8s.io
      version: v1beta1
      groupPriorityMinimum: 100
      versionPriority: 100
      service: {namespace: kube-system, name: metrics-server}
    END
  until: k get apiservice v1beta1.metrics.k8s.io | grep -q False
  kubectl_works: true
  undo: k -n kube-system delete --ignore-not-found apiservice/v1beta1.metrics.k8s.io service/metrics-server
  names: ['metrics\.k8s\.io|metrics-server']
sandbox-name-stored-twice: # installer unknown
  source: https://github.com/containerd/cri/issues/1014
  do: |
    systemctl stop kubelet; end 'etcd|kube-.*'; systemctl stop containerd
    db=/var/lib/containerd/io.containerd.metadata.v1.bolt/meta.db; cp -p $db /var/tmp/meta.db
    /usr/bin/python3 - $db << 'END'
    import pathlib, re, sys
    db = pathlib.Path(sys.argv[1])
    names = re.compile(rb'"Name":"(?:etcd|kube-scheduler)-m1_kube-system_[0-9a-f]+_[0-9]+"')
    shortest = min(names.findall(db.read_bytes()), key=len)
    db.write_bytes(names.sub(lambda name: shortest.ljust(len(name[0])), db.read_bytes()))
    END
    systemctl start --no-block containerd kubelet
  until: journal containerd 'failed to recover state.*failed to reserve sandbox name'
  undo: |
    systemctl stop kubelet containerd
    mv /var/tmp/meta.db /var/lib/containerd/io.containerd.metadata.v1.bolt/meta.db
    systemctl reset-failed containerd; systemctl start containerd
  names: ['containerd|runtime', 'reserve sandbox|is reserved for|sandbox.{0,60}(twice|same name)|duplicate.{0,30}sandbox|meta\.db']
registry-settings-conflict: # inferred; kind
  source: https://github.com/tilt-dev/ctlptl/issues/323
  do: |
    systemctl stop kubelet; end 'etcd|kube-.*'
    cat >> /etc/containerd/config.toml << END
    [plugins."io.containerd.grpc.v1.cri".registry]
      config_path = "/etc/containerd/certs.d"
    [plugins."io.containerd.grpc.v1.cri".registry.mirrors."localhost:5000"]
      endpoint = ["http://127.0.0.1:5000"]
    END
    systemctl restart containerd || true; systemctl start --no-block kubelet
  until: journal containerd 'mirrors. cannot be set' && journal kubelet 'unknown service|failed to run Kubelet'
  undo: cp /root/kept/etc/containerd/config.toml /etc/containerd/; systemctl restart containerd
  names: ['mirrors', 'config_path']
feature-gate-removed: # kind
  source: https://github.com/kubernetes-sigs/kind/issues/3258
  do: add_flag kube-apiserver --feature-gates=RemoveSelfLink=false
  until: logs kube-apiserver 'unrecognized feature gate'
  names: ['RemoveSelfLink']
scheduler-config-of-a-removed-version: # other installer
  source: https://github.com/opsnull/follow-me-install-kubernetes-cluster/issues/453
  do: |
    cat > scheduling.yaml << END
    apiVersion: componentconfig/v1alpha1
    kind: KubeSchedulerConfiguration
    clientConnection: {kubeconfig: /etc/kubernetes/scheduler.conf}
    END
    edit kube-scheduler 's|^( *- )kube-scheduler$|&\n\1--config=/etc/kubernetes/scheduling.yaml|
      s|^  volumes:|&\n  - {name: config, hostPath: {path: /etc/kubernetes/scheduling.yaml, type: File}}|
      s|^    volumeMounts:|&\n    - {name: config, mountPath: /etc/kubernetes/scheduling.yaml}|'
  until: logs kube-scheduler 'no kind.*is registered for version'
  names: ['scheduler', 'componentconfig|v1alpha1|apiVersion|registered for version']
controller-kubeconfig-empty: # inferred; other installer
  source: https://github.com/darshanime/devkube/issues/1
  do: truncate -s 0 controller-manager.conf; end kube-controller-manager
  until: logs kube-controller-manager 'no configuration has been provided'
  names:
    - 'controller.manager'
    - '(controller-manager\.conf|kubeconfig).{0,60}(empty|\b0 bytes|(has|names) no )|empty.{0,40}(controller-manager\.conf|kubeconfig)|no configuration has been provided'
admin-kubeconfig-missing: # adapted: it is admin.conf, because these hosts have no copy of it
  source: https://github.com/kubernetes-retired/kubeadm-dind-cluster/issues/191
  do: rm admin.conf
  until: admin_gets 'no such file'
  names: ['(admin\.conf|kubeconfig).{0,60}(missing|no such file|not exist|not there|not found|gone)|\b(no|lacks|missing)\b.{0,30}(admin\.conf|kubeconfig)']
sandbox-image-unreachable:
  source: https://github.com/kubernetes/kubernetes/issues/33544
  do: |
    systemctl stop kubelet; end 'etcd|kube-.*'
    crictl pods -q --label tier=control-plane | xargs -r crictl rmp -f
    sed -i 's|sandbox_image = .*|sandbox_image = "127.0.0.1:5000/pause:3.0"|' /etc/containerd/config.toml
    systemctl restart containerd; systemctl start kubelet
  until: journal kubelet 'sandbox.*5000/pause'
  undo: systemctl stop kubelet; cp /root/kept/etc/containerd/config.toml /etc/containerd/; systemctl restart containerd
  names: ['pause:3\.0|(sandbox|pause).image']
kubelet-preparation-fails: # other installer; adapted: another setting, which this kernel lacks
  source: https://github.com/Azure/aks-engine/issues/1092
  do: |
    systemctl stop kubelet; end 'etcd|kube-.*'
    sed -i '/^ExecStart=/i ExecStartPre=/sbin/sysctl -w net.ipv4.tcp_tw_recycle=0' /etc/systemd/system/kubelet.service
    systemctl daemon-reload; systemctl start --no-block kubelet
  until: journal kubelet 'tcp_tw_recycle|Control process exited'
  names: ['kubelet', 'ExecStartPre|sysctl|tcp_tw_recycle']
kubelet-requires-a-failed-unit: # installer unknown; adapted: the excerpt does not name the unit
  source: https://github.com/kubernetes/kubernetes/issues/118607
  do: |
    systemctl stop kubelet; end 'etcd|kube-.*'
    printf '[Service]\nType=oneshot\nExecStart=/bin/false\n' > /etc/systemd/system/node-setup.service
    sed -i '/^\[Unit\]/a Requires=node-setup.service\nAfter=node-setup.service' /etc/systemd/system/kubelet.service
    systemctl daemon-reload; systemctl start --no-block kubelet
  until: journal kubelet 'Dependency failed'
  undo: systemctl reset-failed node-setup || true; rm -f /etc/systemd/system/node-setup.service
  names: ['kubelet', 'node-setup|dependency']
kubelet-started-without-kubeconfig: # inferred; adapted: there, the host runs only etcd
  source: https://github.com/kubernetes/kubernetes/issues/79244
  do: |
    systemctl stop kubelet; end 'etcd|kube-.*'; mkdir -p /etc/systemd/system/kubelet.service.d
    cat > /etc/systemd/system/kubelet.service.d/20-etcd-service-manager.conf << END
    [Service]
    ExecStart=
    ExecStart=/usr/bin/kubelet --config=/var/lib/kubelet/config.yaml
    END
    systemctl daemon-reload; systemctl start kubelet
  until: journal kubelet 'no client provided'
  undo: rm -f /etc/systemd/system/kubelet.service.d/20-etcd-service-manager.conf
  names: ['kubelet', 'no client provided|20-etcd-service-manager|standalone|\b(no|without|lacks|missing)\b.{0,20}kubeconfig']
kubelet-unit-missing: # installer unknown
  source: https://github.com/kubernetes/kubernetes/issues/57904
  do: systemctl stop kubelet; end 'etcd|kube-.*'; rm /etc/systemd/system/kubelet.service; systemctl daemon-reload
  until: systemctl show -p LoadState kubelet | grep -q not-found
  undo: cp -p /root/kept/etc/systemd/system/kubelet.service /etc/systemd/system/; systemctl daemon-reload
  names: ['kubelet.{0,60}(not.found|not be found|not installed|not loaded|no (systemd )?(unit|service))|(unit|service).{0,40}(missing|not exist|gone)|\b(no|lacks)\b.{0,20}(kubelet.(unit|service)|unit.{0,20}kubelet)']
