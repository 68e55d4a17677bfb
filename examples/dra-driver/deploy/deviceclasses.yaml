apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: pci.cyborg.example.com}
spec:
  selectors:
    - cel:
        expression: device.driver == "vfio.cyborg.example.com" && !device.attributes["vfio.cyborg.example.com"].nvme
---
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: nvme.cyborg.example.com}
spec:
  selectors:
    - cel:
        expression: device.driver == "vfio.cyborg.example.com" && device.attributes["vfio.cyborg.example.com"].nvme
