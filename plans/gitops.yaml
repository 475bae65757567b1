# A restore that keeps Argo CD and the cluster autoscaler stopped until a person has corrected Git.
# Adapt the workers' names, and the controllers' names, labels and replicas.
# The plan is based on Argo CD's source code and its standard manifests, but has never run against a real Argo CD.
#
# Two of Argo CD's controllers must stay stopped. The ApplicationSet controller reads Git by itself, and deletes the
# Applications that it no longer generates. The application controller then deletes their resources, even if Git has
# been corrected by then.
#
# Scaling them to 0 beforehand is not enough. The snapshot has their pods, and a kubelet starts those as soon as the
# API answers, even while the scheduler and the controller-manager are stopped. So this plan keeps the workers'
# kubelets stopped until it has removed those pods from the restored data. All other containers keep running.
#
# This works for a controller that runs on the workers named here, both now and in the snapshot. It does not work for a
# controller on a control plane, because the restore needs the kubelet there. Such a controller may act until the third
# step has ended.
# An Argo CD in another cluster has to be paused there, with a local step.
apiVersion: runbook/v1
kind: EtcdRestore
metadata:
  name: prod-eu1
spec:
  snapshot:
    from: etcd-snapshot.db
  nodes:
    - {name: m1, host: cp1.internal, peerURLs: ["https://192.0.2.10:2380"]}
    - {name: m2, host: cp2.internal, peerURLs: ["https://192.0.2.11:2380"]}
    - {name: m3, host: cp3.internal, peerURLs: ["https://192.0.2.12:2380"]}
  workers: [w1.internal, w2.internal]
  steps:
    - name: scale down in the old cluster
      at: before-outage
      on: any
      onFailure: warn           # a dead cluster cannot be scaled; the next step works without the API
      run: |
        set -e
        kubectl -n argocd scale statefulset argocd-application-controller --replicas=0
        kubectl -n argocd scale deployment argocd-applicationset-controller --replicas=0
        kubectl -n kube-system scale deployment cluster-autoscaler --replicas=0
      undo: &scale-up |
        set -e
        kubectl -n argocd scale statefulset argocd-application-controller --replicas=1
        kubectl -n argocd scale deployment argocd-applicationset-controller --replicas=1
        kubectl -n kube-system scale deployment cluster-autoscaler --replicas=1

    # Do not put a pause between this step and the outage. If the run halts there, deal with it quickly, because a
    # working cluster evicts the pods of a node whose kubelet has been stopped for five minutes.
    # This step stops only the containers, because a network plugin such as Calico needs the API to stop a pod sandbox.
    - name: stop the kubelets
      at: before-outage
      on: workers
      timeout: 3m
      run: |
        set -e
        systemctl stop kubelet
        pods=$(crictl pods -q --name '^(argocd-application-controller|argocd-applicationset-controller|cluster-autoscaler)-')
        for pod in $pods; do
          containers=$(crictl ps -q --pod "$pod")
          [ -z "$containers" ] || crictl stop $containers
        done
      undo: systemctl start kubelet

    # No controller-manager runs yet, so scaling alone would not remove any pod.
    # This step needs no undo, because a rollback discards the restored data.
    - name: scale down in the restored data
      at: before-controllers
      on: any
      run: |
        set -e
        kubectl -n argocd scale statefulset argocd-application-controller --replicas=0
        kubectl -n argocd delete pods -l app.kubernetes.io/name=argocd-application-controller --force
        kubectl -n argocd scale deployment argocd-applicationset-controller --replicas=0
        kubectl -n argocd scale replicasets -l app.kubernetes.io/name=argocd-applicationset-controller --replicas=0
        kubectl -n argocd delete pods -l app.kubernetes.io/name=argocd-applicationset-controller --force
        kubectl -n kube-system scale deployment cluster-autoscaler --replicas=0
        kubectl -n kube-system scale replicasets -l app=cluster-autoscaler --replicas=0
        kubectl -n kube-system delete pods -l app=cluster-autoscaler --force

    - name: start the kubelets
      at: before-controllers
      on: workers
      run: systemctl start kubelet

    - name: Git is corrected
      at: after-verify
      pause: >-
        Revert the commit that caused the damage, and wait until Argo CD's cache of Git has expired, by default
        for 3 minutes. After this pause, Argo CD applies Git again.

    # A deletion that has begun cannot be cancelled, and Argo CD would complete it after the next step. To keep an
    # Application's resources, remove its finalizers with the command below, and resume the run. Only the Application
    # itself is then deleted, and its ApplicationSet generates it again.
    #   kubectl -n NAMESPACE patch applications.argoproj.io NAME --type=merge -p '{"metadata":{"finalizers":null}}'
    - name: no Application is being deleted
      at: after-verify
      on: any
      run: |
        set -e
        names='{range .items[?(@.metadata.deletionTimestamp)]} {.metadata.namespace}/{.metadata.name}{end}'
        deleting=$(kubectl get applications.argoproj.io --all-namespaces -o jsonpath="$names")
        if [ -n "$deleting" ]; then
          echo "Argo CD would finish deleting these Applications, with their resources:$deleting" >&2
          exit 1
        fi

    - name: scale up
      at: after-verify
      on: any
      run: *scale-up
