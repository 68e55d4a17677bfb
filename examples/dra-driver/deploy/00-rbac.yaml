apiVersion: v1
kind: Namespace
metadata:
  name: cyborg-dra
  labels:
    pod-security.kubernetes.io/enforce: privileged
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: cyborg-dra, namespace: cyborg-dra}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: cyborg-dra}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
  - apiGroups: [resource.k8s.io]
    resources: [resourceclaims]
    verbs: [get, list]
  - apiGroups: [resource.k8s.io]
    resources: [resourceslices]
    verbs: [get, list, watch, create, update, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: cyborg-dra}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cyborg-dra}
subjects:
  - {kind: ServiceAccount, name: cyborg-dra, namespace: cyborg-dra}
