# A pod with an accelerator and a clean NVMe drive on the same NUMA node.
apiVersion: resource.k8s.io/v1
kind: ResourceClaimTemplate
metadata: {name: sample}
spec:
  spec:
    devices:
      requests:
        - name: drive
          exactly: {deviceClassName: nvme.cyborg.example.com}
        - name: accelerator
          exactly: {deviceClassName: pci.cyborg.example.com}
      constraints: # remove this on hosts that report no NUMA nodes
        - matchAttribute: resource.kubernetes.io/numaNode
---
apiVersion: v1
kind: Pod
metadata: {name: sample}
spec:
  resourceClaims:
    - {name: devices, resourceClaimTemplateName: sample}
  containers:
    - name: main
      image: busybox
      command: [sh, -c, "ls -l /dev/vfio && sleep 3600"]
      resources:
        claims: [{name: devices}]
