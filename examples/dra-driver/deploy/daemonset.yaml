apiVersion: apps/v1
kind: DaemonSet
metadata: {name: cyborg-dra, namespace: cyborg-dra}
spec:
  selector:
    matchLabels: {app: cyborg-dra}
  template:
    metadata:
      labels: {app: cyborg-dra}
    spec:
      serviceAccountName: cyborg-dra
      priorityClassName: system-node-critical
      terminationGracePeriodSeconds: 90 # vfio.Binder.Close waits 30 s for a blocked kernel before it unlocks the state
      hostNetwork: true # to see which interfaces carry the host's routes
      nodeSelector:
        vfio.cyborg.example.com/enabled: "true"
      containers:
        - name: driver
          image: cyborg-dra-driver:dev # replace with the image that you built
          args:
            - --node-name=$(NODE_NAME)
            # Replace these rules. Selected drives are erased.
            - '--device-spec={"vendor_id": "10de"}'
            - '--nvme-device-spec={"serial": ["EXAMPLE1", "EXAMPLE2"]}'
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
          securityContext: {privileged: true}
          volumeMounts: # CDI specs name host paths, so each path is the same inside the container
            - {name: sys, mountPath: /sys}
            - {name: dev, mountPath: /dev}
            - {name: modules, mountPath: /lib/modules, readOnly: true} # modules.alias names variant drivers
            - {name: state, mountPath: /var/lib/cyborg-dra}
            - {name: plugin, mountPath: /var/lib/kubelet/plugins/vfio.cyborg.example.com}
            - {name: registry, mountPath: /var/lib/kubelet/plugins_registry}
            - {name: cdi, mountPath: /var/run/cdi}
      volumes:
        - {name: sys, hostPath: {path: /sys}}
        - {name: dev, hostPath: {path: /dev}}
        - {name: modules, hostPath: {path: /lib/modules}}
        - {name: state, hostPath: {path: /var/lib/cyborg-dra, type: DirectoryOrCreate}}
        - {name: plugin, hostPath: {path: /var/lib/kubelet/plugins/vfio.cyborg.example.com, type: DirectoryOrCreate}}
        - {name: registry, hostPath: {path: /var/lib/kubelet/plugins_registry}}
        - {name: cdi, hostPath: {path: /var/run/cdi, type: DirectoryOrCreate}}
