# Objects that are hard to bring back: zeros that matter, strings that look like numbers, assigned fields.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  names: {kind: Widget, plural: widgets}
  scope: Namespaced
  conversion:
    strategy: Webhook
    webhook: {conversionReviewVersions: [v1], clientConfig: {url: "https://convert.invalid/"}}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {scale: {specReplicasPath: .spec.n, statusReplicasPath: .status.n}}
    additionalPrinterColumns: [{name: Colour, type: string, jsonPath: .colour}]
    selectableFields: [{jsonPath: .colour}]
    schema: &schema
      openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true, properties: {colour: {type: string}}}
  - {name: v1beta1, served: false, storage: false, schema: *schema, selectableFields: [{jsonPath: .colour}]}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: shop}, automountServiceAccountToken: false}
---
{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: shop}, stringData: {password: hunter2, empty: ""}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: strings, namespace: shop}
binaryData: {bytes: AP8=}
data: {"y": "n", "on": "~", a: "1e3", b: "0o17", c: "089", d: "1_0", e: "2026-1-2", f: "", g: "=", h: "<<", i: "1:30",
  j: "grün 😀", k: " one\n\ttwo \n\n", l: "\e]52;\a\u2028\u202e", m: "one\n---\ntwo\n", o: "+.INF", z: "end\n\n"}
---
apiVersion: example.com/v1
kind: Widget
metadata: {name: one, namespace: shop}
spec: {ratio: 0.25, large: 9007199254740993, nothing: [], "no": false}
status: {kept: true}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 0
  selector: {matchLabels: {app: web}}
  strategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 10%}}
  template:
    metadata: {labels: {app: web}}
    spec:
      securityContext: {runAsUser: 0, supplementalGroups: [0, 7]}
      tolerations: [{operator: Exists, effect: NoExecute, tolerationSeconds: -1}]
      volumes: [{name: tmp, emptyDir: {}}]
      containers: [{name: web, image: web, args: [""], securityContext: {allowPrivilegeEscalation: false}}]
---
apiVersion: v1
kind: Pod
metadata:
  name: web-1
  namespace: shop
  ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web, uid: gone, controller: true}]
spec: {containers: [{name: web, image: web}]}
---
{apiVersion: v1, kind: Pod, metadata: {name: bare, namespace: shop}, spec: {containers: [{name: a, image: a}]}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, namespace: shop}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}
---
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop}, spec: {ports: [{port: 80, targetPort: http}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: headless, namespace: shop}, spec: {clusterIP: None}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: all, namespace: shop}, spec: {ingress: [{}]}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: shop}
spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /srv}}
